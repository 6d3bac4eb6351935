//! The slow tests, in modules that follow those of `src`.

mod explore {
    mod tests;
}
mod plans {
    mod grouping;
    mod production;
}
