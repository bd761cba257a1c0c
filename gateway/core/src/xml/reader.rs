//! An XML reader for untrusted input. It limits the depth and the number of elements, and rejects
//! document type declarations and custom entities.

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

use crate::error::{S3Error, S3ErrorCode};

/// Maximum nesting depth. The documents that Trioxide reads have far fewer levels.
const MAX_DEPTH: usize = 16;
/// Maximum number of attributes per element. Only `xmlns`, `xmlns:xsi` and `xsi:type` are expected.
const MAX_ATTRIBUTES: usize = 8;

/// The document is not well-formed or does not have the expected structure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("malformed XML")]
pub struct MalformedXml;

impl From<MalformedXml> for S3Error {
    fn from(_: MalformedXml) -> Self {
        S3ErrorCode::MalformedXML.into()
    }
}

/// Reads a document from its root down.
///
/// [`Self::child`] enters the next child of the current element. [`Self::text`] returns the text of
/// a leaf element and moves past its end tag. Names are returned without their namespace prefix.
///
/// ```
/// use gateway_core::xml::XmlReader;
///
/// let mut xml = XmlReader::enter(b"<Tag><Key>team</Key></Tag>", "Tag", 2)?;
/// assert_eq!(xml.child()?.as_deref(), Some("Key"));
/// assert_eq!(xml.text()?, "team");
/// assert_eq!(xml.child()?, None);
/// xml.finish()?;
/// # Ok::<(), gateway_core::xml::MalformedXml>(())
/// ```
pub struct XmlReader<'a> {
    reader: Reader<&'a [u8]>,
    depth: usize,
    elements_left: usize,
}

impl std::fmt::Debug for XmlReader<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "XmlReader at depth {}", self.depth)
    }
}

impl<'a> XmlReader<'a> {
    /// Enters the root element, which must have this name. `max_elements` limits the number of
    /// elements in the document, including the root.
    pub fn enter(bytes: &'a [u8], root: &str, max_elements: usize) -> Result<Self, MalformedXml> {
        let text = std::str::from_utf8(bytes).map_err(|_| MalformedXml)?;
        // Reject a byte order mark, which the parser would skip silently; S3 clients do not send
        // one. Reject NUL as well: XML does not allow it, even as a reference, so a response could
        // not contain it.
        if text.starts_with('\u{feff}') || text.contains('\0') {
            return Err(MalformedXml);
        }
        let mut reader = Reader::from_str(text);
        let config = reader.config_mut();
        config.expand_empty_elements = true;
        config.check_end_names = true;
        let mut this = Self { reader, depth: 0, elements_left: max_elements };
        match this.child()? {
            Some(name) if name == root => Ok(this),
            _ => Err(MalformedXml),
        }
    }

    /// Enters the next child and returns its name. At the end of the current element, leaves that
    /// element and returns `None`.
    pub fn child(&mut self) -> Result<Option<String>, MalformedXml> {
        loop {
            match self.event()? {
                Event::Start(start) => {
                    let name = name_of(&start)?;
                    self.depth += 1;
                    self.elements_left = self.elements_left.checked_sub(1).ok_or(MalformedXml)?;
                    return if self.depth > MAX_DEPTH { Err(MalformedXml) } else { Ok(Some(name)) };
                }
                Event::End(_) => {
                    self.depth = self.depth.checked_sub(1).ok_or(MalformedXml)?;
                    return Ok(None);
                }
                Event::Text(text) if !is_space(&text) => return Err(MalformedXml),
                Event::Text(_) | Event::Comment(_) => {}
                // A declaration is allowed only before the root.
                Event::Decl(decl) if self.depth == 0 => {
                    if let Some(encoding) = decl.encoding()
                        && !encoding.map_err(|_| MalformedXml)?.eq_ignore_ascii_case("utf-8")
                    {
                        return Err(MalformedXml);
                    }
                }
                Event::Decl(_)
                | Event::CData(_)
                | Event::PI(_)
                | Event::DocType(_)
                | Event::GeneralRef(_) => {
                    return Err(MalformedXml);
                }
                Event::Empty(_) | Event::Eof => return Err(MalformedXml),
            }
        }
    }

    /// Returns the text of the current element and moves past its end tag. A child element is an
    /// error.
    pub fn text(&mut self) -> Result<String, MalformedXml> {
        let mut out = String::new();
        loop {
            match self.event()? {
                Event::Text(text) => out.push_str(&text.xml10_content()),
                Event::CData(data) => out.push_str(&data.xml10_content()),
                Event::GeneralRef(reference) => {
                    let character = match reference.resolve_char_ref().map_err(|_| MalformedXml)? {
                        Some(character) => character,
                        None => predefined(&reference)?,
                    };
                    out.push(character);
                }
                Event::End(_) => {
                    self.depth = self.depth.checked_sub(1).ok_or(MalformedXml)?;
                    return Ok(out);
                }
                Event::Comment(_) => {}
                _ => return Err(MalformedXml),
            }
        }
    }

    /// Checks that only white space and comments follow the root. Call it after leaving the root.
    pub fn finish(mut self) -> Result<(), MalformedXml> {
        loop {
            match self.event()? {
                Event::Eof => return if self.depth == 0 { Ok(()) } else { Err(MalformedXml) },
                Event::Comment(_) => {}
                Event::Text(text) if is_space(&text) => {}
                _ => return Err(MalformedXml),
            }
        }
    }

    fn event(&mut self) -> Result<Event<'a>, MalformedXml> {
        self.reader.read_event().map_err(|_| MalformedXml)
    }
}

fn is_space(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_whitespace())
}

fn name_of(start: &BytesStart<'_>) -> Result<String, MalformedXml> {
    // Check all attributes for errors; their values do not matter to S3. The parser's check for
    // repeated names takes quadratic time, so limit the number of attributes.
    for (index, attribute) in start.attributes().enumerate() {
        attribute.map_err(|_| MalformedXml)?;
        if index >= MAX_ATTRIBUTES {
            return Err(MalformedXml);
        }
    }
    Ok(start.local_name().as_ref().to_owned())
}

/// Resolves one of XML's five predefined entities. Other entities would need a document type
/// declaration.
fn predefined(name: &str) -> Result<char, MalformedXml> {
    match name {
        "lt" => Ok('<'),
        "gt" => Ok('>'),
        "amp" => Ok('&'),
        "quot" => Ok('"'),
        "apos" => Ok('\''),
        _ => Err(MalformedXml),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn leaf(document: &[u8]) -> Result<String, MalformedXml> {
        let mut reader = XmlReader::enter(document, "R", 10)?;
        if reader.child()?.as_deref() != Some("K") {
            return Err(MalformedXml);
        }
        let text = reader.text()?;
        if reader.child()?.is_some() {
            return Err(MalformedXml);
        }
        reader.finish()?;
        Ok(text)
    }

    #[test]
    fn text_is_unescaped_and_keeps_its_white_space() {
        for (document, text) in [
            ("<R><K> a&amp;b&#x1;c&#13; </K></R>", " a&b\u{1}c\r "),
            (
                "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<R xmlns=\"http://s3\">\n <K>x</K>\n\
                 </R>\n",
                "x",
            ),
            ("<s3:R xmlns:s3=\"http://s3\"><s3:K><![CDATA[<&>]]></s3:K></s3:R>", "<&>"),
            ("<R><K/></R>", ""),
        ] {
            assert_eq!(leaf(document.as_bytes()).as_deref(), Ok(text), "{document}");
        }
    }

    #[test]
    fn invalid_and_dangerous_documents_are_rejected() {
        let deep = format!("<R>{}", "<K>".repeat(100_000));
        let attributes = format!(
            "<R><K {}>x</K></R>",
            (0..10_000).map(|n| format!("a{n}=\"\" ")).collect::<String>()
        );
        for document in [
            "",
            "x",
            "<Q><K>x</K></Q>",
            "<R><K>x</K>",
            "<R><K>x</R></K>",
            "<R><K>x</K></R><R/>",
            "<R><K>x</K></R>x",
            "<R><K>x</K>x</R>",
            "<R><K>&unknown;</K></R>",
            "<R><K>&#0;</K></R>",
            "<R><K>\0</K></R>",
            "<!DOCTYPE R [<!ENTITY a \"b\">]><R><K>&a;</K></R>",
            "<!DOCTYPE R SYSTEM \"file:///etc/passwd\"><R><K>x</K></R>",
            "\u{feff}<R><K>x</K></R>",
            "<?xml version=\"1.0\" encoding=\"UTF-16\"?><R><K>x</K></R>",
            "<R><K a=\"1\" a=\"2\">x</K></R>",
            "<R><K><J/></K></R>",
            &deep,
            &attributes,
        ] {
            assert_eq!(
                leaf(document.as_bytes()),
                Err(MalformedXml),
                "{}",
                document.chars().take(80).collect::<String>()
            );
        }
        assert_eq!(leaf(b"\xff\xfe<\0R\0>\0"), Err(MalformedXml));
    }

    #[test]
    fn the_number_of_elements_is_limited() {
        let mut reader = XmlReader::enter(b"<R><A/><A/><A/></R>", "R", 3).expect("a root element");
        assert_eq!(reader.child().map(|_| reader.text()), Ok(Ok(String::new())));
        assert_eq!(reader.child().map(|_| reader.text()), Ok(Ok(String::new())));
        assert_eq!(reader.child(), Err(MalformedXml));
    }

    proptest! {
        #[test]
        fn written_text_is_read_back_unchanged(text in "[^\r\0]{0,30}") {
            let mut out = crate::xml::XmlOut::document();
            out.element("R", |r| r.text("K", &text));
            prop_assert_eq!(leaf(out.finish().as_bytes()), Ok(text));
        }

        #[test]
        fn no_bytes_make_the_reader_panic(
            bytes in proptest::collection::vec(any::<u8>(), 0..60),
            text in "[<>/RK&;#x!\\[ ]{0,40}",
        ) {
            let _ = leaf(&bytes);
            let _ = leaf(text.as_bytes());
            let _ = leaf(format!("<R>{text}</R>").as_bytes());
        }
    }
}
