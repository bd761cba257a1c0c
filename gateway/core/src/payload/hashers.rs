//! ETag hashing.

use types::Md5;

/// Calculates an MD5 for an ETag.
#[derive(Default)]
pub struct Md5Hasher(md5::Md5);

impl Md5Hasher {
    pub fn update(&mut self, bytes: &[u8]) {
        md5::Digest::update(&mut self.0, bytes);
    }

    pub fn finish(self) -> Md5 {
        Md5(md5::Digest::finalize(self.0).into())
    }
}

impl std::fmt::Debug for Md5Hasher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Md5Hasher")
    }
}
