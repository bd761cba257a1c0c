//! The console's static assets, embedded in the binary.
//!
//! `make console` builds them from `server/console/src`. They are compressed at build time. Every
//! browser accepts gzip, so there is no uncompressed copy.

use std::sync::LazyLock;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, Response, StatusCode, header};
use sha2::{Digest, Sha256};

/// The console's HTML entry point. `__NONCE__` is replaced with the CSP nonce.
pub(super) const PAGE: &str = include_str!("../../console/dist/index.html");

pub(super) struct File {
    kind: &'static str,
    is_compressed: bool,
    bytes: &'static [u8],
    etag: HeaderValue,
}

impl File {
    fn new(kind: &'static str, is_compressed: bool, bytes: &'static [u8]) -> Self {
        let hash: String =
            Sha256::digest(bytes).iter().take(16).map(|byte| format!("{byte:02x}")).collect();
        let etag = HeaderValue::try_from(format!("\"{hash}\"")).expect("hex digits are valid");
        Self { kind, is_compressed, bytes, etag }
    }

    /// Returns the file, or 304 if the browser has it cached.
    pub(super) fn respond(&self, headers: &HeaderMap) -> Response<Body> {
        let is_known =
            headers.get_all(header::IF_NONE_MATCH).iter().any(|known| known == self.etag);
        let mut response = if is_known {
            let mut response = Response::new(Body::empty());
            *response.status_mut() = StatusCode::NOT_MODIFIED;
            response
        } else {
            Response::new(Body::from(self.bytes))
        };
        let set = response.headers_mut();
        set.insert(header::ETAG, self.etag.clone());
        set.insert(header::CONTENT_TYPE, HeaderValue::from_static(self.kind));
        if self.is_compressed {
            set.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        }
        // Browsers revalidate the file on every request, so an upgrade is visible immediately.
        set.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
        response
    }
}

static SCRIPT: LazyLock<File> = LazyLock::new(|| {
    File::new("text/javascript", true, include_bytes!("../../console/dist/console.js.gz"))
});
static STYLE: LazyLock<File> = LazyLock::new(|| {
    File::new("text/css", true, include_bytes!("../../console/dist/console.css.gz"))
});
static ICON: LazyLock<File> = LazyLock::new(|| {
    File::new("image/svg+xml", false, include_bytes!("../../console/dist/icon.svg"))
});

/// Returns the file at a path under `/_console/`.
pub(super) fn find(name: &str) -> Option<&'static File> {
    Some(match name {
        "console.js" => &SCRIPT,
        "console.css" => &STYLE,
        "icon.svg" => &ICON,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_contains_no_script_and_loads_only_its_own_files() {
        assert!(PAGE.contains("__NONCE__") && !PAGE.contains("://"), "{PAGE}");
        for reference in PAGE.split("/_console/").skip(1) {
            let name = reference.split('"').next().expect("a part");
            assert!(find(name).is_some(), "{name}");
        }
        for element in PAGE.split("<script").skip(1) {
            assert!(element.contains("></script>"), "an inline script: {element}");
        }
    }

    #[test]
    fn a_browser_that_has_the_file_gets_304() {
        let file = find("console.js").expect("embedded");
        let first = file.respond(&HeaderMap::new());
        assert_eq!(first.status(), StatusCode::OK);
        let headers =
            HeaderMap::from_iter([(header::IF_NONE_MATCH, first.headers()["etag"].clone())]);
        assert_eq!(file.respond(&headers).status(), StatusCode::NOT_MODIFIED);
    }
}
