//! Streaming 128-bit XXH3.
//!
//! Two libraries compute the same hash. twox-hash needs half the instructions, since it uses AVX2 where
//! available. But it counts bytes in a `usize`, which a long run overflows on a 32-bit target such as a
//! browser.

#[cfg(target_pointer_width = "64")]
type Hasher = twox_hash::xxhash3_128::Hasher;
#[cfg(not(target_pointer_width = "64"))]
type Hasher = xxhash_rust::xxh3::Xxh3;

/// The hash of all bytes so far.
#[derive(Clone, Default)]
pub struct RunningHash(Hasher);

impl RunningHash {
    /// Adds bytes. The hash does not depend on how they are split into pieces.
    #[inline]
    pub fn update(&mut self, bytes: &[u8]) {
        #[cfg(target_pointer_width = "64")]
        self.0.write(bytes);
        #[cfg(not(target_pointer_width = "64"))]
        self.0.update(bytes);
    }

    pub fn value(&self) -> u128 {
        #[cfg(target_pointer_width = "64")]
        return self.0.finish_128();
        #[cfg(not(target_pointer_width = "64"))]
        self.0.digest128()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::derive;

    #[test]
    fn both_libraries_give_the_same_hash() {
        let mut rng = derive(5, "running hash");
        for _ in 0..200 {
            let (mut running, mut other) = (RunningHash::default(), xxhash_rust::xxh3::Xxh3::new());
            for _ in 0..rng.below(12) {
                let limit = 1 << rng.below(14);
                let piece: Vec<u8> = (0..rng.below(limit)).map(|_| rng.below(256) as u8).collect();
                running.update(&piece);
                other.update(&piece);
                assert_eq!(running.value(), other.digest128());
            }
        }
    }
}
