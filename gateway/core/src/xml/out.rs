//! An XML writer that escapes all text, so its documents are always well-formed.

use std::fmt::{Display, Write as _};

/// Namespace of all S3 documents except errors.
pub const NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";

/// An XML document under construction. Element names are not escaped, so they must not come from
/// clients.
#[derive(Debug)]
pub struct XmlOut(String);

impl XmlOut {
    /// Starts a document with an XML declaration.
    pub fn document() -> Self {
        Self("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n".to_owned())
    }

    /// Writes a document whose root element is in the S3 namespace.
    pub fn with_root(name: &str, children: impl FnOnce(&mut Self)) -> String {
        let mut out = Self::document();
        out.0.push('<');
        out.0.push_str(name);
        out.0.push_str(" xmlns=\"");
        out.0.push_str(NAMESPACE);
        out.0.push_str("\">");
        children(&mut out);
        out.close(name);
        out.finish()
    }

    pub fn finish(self) -> String {
        self.0
    }

    /// Allocates room for this many more bytes, so that a long document is not copied as it grows.
    pub fn reserve(&mut self, bytes: usize) {
        self.0.reserve(bytes);
    }

    pub fn element(&mut self, name: &str, children: impl FnOnce(&mut Self)) {
        self.open(name);
        children(self);
        self.close(name);
    }

    /// Writes an element with attributes. Their values are not escaped.
    pub fn element_with(
        &mut self,
        name: &str,
        attributes: &[(&str, &str)],
        children: impl FnOnce(&mut Self),
    ) {
        self.0.push('<');
        self.0.push_str(name);
        for (attribute, value) in attributes {
            // Writing to a String does not fail.
            let _ = write!(self.0, " {attribute}=\"{value}\"");
        }
        self.0.push('>');
        children(self);
        self.close(name);
    }

    #[inline]
    pub fn text(&mut self, name: &str, text: &str) {
        self.open(name);
        escape_into(&mut self.0, text);
        self.close(name);
    }

    /// Writes text that the server has chosen and that needs no escaping, such as a time.
    #[inline]
    pub(super) fn plain(&mut self, name: &str, text: &str) {
        debug_assert!(text.bytes().all(|byte| IS_PLAIN[usize::from(byte)]), "{text}");
        self.open(name);
        self.0.push_str(text);
        self.close(name);
    }

    /// Writes an element whose text has at most `max` bytes after escaping. Longer text is
    /// truncated.
    pub fn text_within(&mut self, name: &str, text: &str, max: usize) {
        self.open(name);
        let end = self.0.len() + max;
        for character in text.chars() {
            if self.0.len() + MAX_ESCAPE > end {
                break;
            }
            escape_into(&mut self.0, character.encode_utf8(&mut [0; 4]));
        }
        self.close(name);
    }

    /// Writes a value that needs no escaping, such as a number, a boolean or an ETag.
    pub fn value(&mut self, name: &str, value: impl Display) {
        self.open(name);
        // Writing to a String does not fail.
        let _ = write!(self.0, "{value}");
        self.close(name);
    }

    /// Writes an element, or nothing if `text` is `None`.
    pub fn text_if(&mut self, name: &str, text: Option<&str>) {
        if let Some(text) = text {
            self.text(name, text);
        }
    }

    /// Writes the text of an element that has no other content.
    pub(super) fn raw_text(&mut self, text: &str) {
        escape_into(&mut self.0, text);
    }

    #[inline]
    fn open(&mut self, name: &str) {
        self.0.push('<');
        self.0.push_str(name);
        self.0.push('>');
    }

    #[inline]
    fn close(&mut self, name: &str) {
        self.0.push_str("</");
        self.0.push_str(name);
        self.0.push('>');
    }
}

/// Length of `&#xffff;`, the longest escape.
const MAX_ESCAPE: usize = 8;

/// Lookup table of the ASCII characters that need no escaping.
const IS_PLAIN: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = b' ';
    while byte <= b'~' {
        table[byte as usize] = !matches!(byte, b'"' | b'&' | b'<' | b'>');
        byte += 1;
    }
    table
};

/// Escapes text. Control characters become character references, as in S3. A key may contain
/// them, and unescaped ones would make the document ill-formed.
fn escape_into(out: &mut String, text: &str) {
    // Most text needs no escaping, so copy its plain prefix in one piece.
    let plain = text.bytes().position(|byte| !IS_PLAIN[usize::from(byte)]).unwrap_or(text.len());
    let (plain, rest) = text.split_at(plain);
    out.push_str(plain);
    for character in rest.chars() {
        match character {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '"' => out.push_str("&quot;"),
            '\t' | '\n' => out.push(character),
            '\0'..='\u{1f}' | '\u{7f}'..='\u{9f}' | '\u{fffe}' | '\u{ffff}' => {
                let _ = write!(out, "&#x{:x};", u32::from(character));
            }
            other => out.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_break_out_of_its_element() {
        let mut out = XmlOut::document();
        out.text("Key", "</Key>&\"]]>\r\n\u{1}\u{fffe}é");
        assert!(
            out.finish().ends_with("<Key>&lt;/Key&gt;&amp;&quot;]]&gt;&#xd;\n&#x1;&#xfffe;é</Key>")
        );
    }

    #[test]
    fn the_root_has_the_namespace() {
        let document = XmlOut::with_root("R", |r| r.value("N", 7));
        assert_eq!(
            document,
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
             <R xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><N>7</N></R>"
        );
    }
}
