//! The slow tests, in modules that follow those of `src`.

mod audit {
    mod grouping;
}
mod explore {
    mod tests;
}
