//! Decodes `multipart/form-data` as it arrives (<https://www.rfc-editor.org/rfc/rfc7578>).
//!
//! The decoder buffers everything that precedes the file, up to a size limit. It streams the file
//! itself, holding back only bytes that might be the start of the closing boundary.

use bytes::{Buf, Bytes, BytesMut};

use super::disposition::{PartHead, parse_parameters, parse_part_head};
use super::{Form, LengthRange, malformed};
use crate::error::{S3Error, S3ErrorCode};
use crate::request::RequestHead;

/// Maximum size of everything that precedes the file's data. S3 accepts 20 KB of fields. If there
/// are many fields, boundaries and part headers roughly double that.
pub const MAX_IN_FRONT: usize = 64 << 10;
/// Maximum number of spaces after a boundary.
const MAX_PADDING: usize = 64;
const FILE: &str = "file";

/// Decodes the fields of a form. Call [`Self::push`] with data from the connection until
/// [`Self::form`] returns the fields and the file.
#[derive(Debug)]
pub struct FormDecoder {
    boundary: Boundary,
    buffer: BytesMut,
    /// Buffer offset at which the next search resumes.
    searched: usize,
    taken: usize,
    state: State,
    form: Form,
}

#[derive(Debug)]
enum State {
    /// Before the first boundary.
    Preamble,
    /// After a boundary, before the headers of a part.
    Boundary,
    Head,
    Field(PartHead),
}

impl FormDecoder {
    /// Creates a decoder for a request whose body is a form.
    pub fn new(head: &RequestHead) -> Result<Self, S3Error> {
        let content_type = head.header("content-type")?.unwrap_or_default();
        let boundary = Boundary::from_content_type(&content_type)?;
        // A boundary includes the line break before it. Add one here, since a body that begins with
        // a boundary has no line break before it.
        let buffer = BytesMut::from(&b"\r\n"[..]);
        Ok(Self {
            boundary,
            buffer,
            searched: 0,
            taken: 0,
            state: State::Preamble,
            form: Form::default(),
        })
    }

    pub fn push(&mut self, bytes: &[u8]) {
        self.taken = self.taken.saturating_add(bytes.len());
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the fields and the file, or the decoder if it needs more data.
    pub fn form(mut self) -> Result<Result<(Form, FormFile), Self>, S3Error> {
        loop {
            let progress = self.step()?;
            // The buffer may already contain file data. Count only the bytes that precede the file.
            let in_front = match progress {
                Progress::Wanting => self.taken,
                Progress::Next | Progress::File(_) => self.taken.saturating_sub(self.buffer.len()),
            };
            if in_front > MAX_IN_FRONT {
                let error = S3Error::new(S3ErrorCode::MaxPostPreDataLengthExceededError);
                return Err(error.field("MaxSizeAllowed", MAX_IN_FRONT.to_string()));
            }
            match progress {
                Progress::Next => {}
                Progress::File(filename) => {
                    self.form.set_filename(filename.unwrap_or_default());
                    let file = FormFile::new(self.boundary, self.buffer.freeze());
                    return Ok(Ok((self.form, file)));
                }
                Progress::Wanting => return Ok(Err(self)),
            }
        }
    }

    fn step(&mut self) -> Result<Progress, S3Error> {
        match std::mem::replace(&mut self.state, State::Preamble) {
            State::Preamble => Ok(match self.take_until_boundary() {
                Some(_) => self.enter(State::Boundary),
                None => Progress::Wanting,
            }),
            State::Boundary => match boundary_end(&self.buffer)? {
                BoundaryEnd::Wanting => Ok(self.wait(State::Boundary)),
                BoundaryEnd::Part(length) => {
                    self.buffer.advance(length);
                    Ok(self.enter(State::Head))
                }
                BoundaryEnd::Close => Err(no_file()),
            },
            State::Head => match self.take_head() {
                None => Ok(self.wait(State::Head)),
                Some(lines) => {
                    let head = parse_part_head(&lines)?;
                    if head.name.eq_ignore_ascii_case(FILE) {
                        return Ok(Progress::File(head.filename));
                    }
                    Ok(self.enter(State::Field(head)))
                }
            },
            State::Field(head) => match self.take_until_boundary() {
                None => Ok(self.wait(State::Field(head))),
                Some(value) => {
                    let value = String::from_utf8(value.to_vec())
                        .map_err(|_| malformed("A field is not UTF-8."))?;
                    self.form.add(&head.name, value)?;
                    Ok(self.enter(State::Boundary))
                }
            },
        }
    }

    fn enter(&mut self, state: State) -> Progress {
        self.state = state;
        self.searched = 0;
        Progress::Next
    }

    fn wait(&mut self, state: State) -> Progress {
        self.state = state;
        Progress::Wanting
    }

    /// Returns the bytes before the next boundary, and removes them and the boundary from the
    /// buffer.
    fn take_until_boundary(&mut self) -> Option<BytesMut> {
        let found = self.boundary.find(self.buffer.get(self.searched..)?);
        match found {
            Some(at) => {
                let value = self.buffer.split_to(self.searched + at);
                self.buffer.advance(self.boundary.length());
                Some(value)
            }
            None => {
                self.searched = self.buffer.len().saturating_sub(self.boundary.length() - 1);
                None
            }
        }
    }

    /// Returns the headers of a part, without the empty line after them.
    fn take_head(&mut self) -> Option<BytesMut> {
        const END: &[u8] = b"\r\n\r\n";
        if self.buffer.starts_with(b"\r\n") {
            self.buffer.advance(2);
            return Some(BytesMut::new());
        }
        match find(self.buffer.get(self.searched..)?, END) {
            Some(at) => {
                let lines = self.buffer.split_to(self.searched + at);
                self.buffer.advance(END.len());
                Some(lines)
            }
            None => {
                self.searched = self.buffer.len().saturating_sub(END.len() - 1);
                None
            }
        }
    }
}

enum Progress {
    Next,
    Wanting,
    /// Start of the file, with its file name if the client sent one.
    File(Option<String>),
}

/// A form's file part, which extends to the closing boundary.
#[derive(Debug)]
pub struct FormFile {
    boundary: Boundary,
    /// Trailing bytes of the previous input, held back because they might be the start of the
    /// boundary.
    held: Bytes,
    waiting: Bytes,
    ended: bool,
    length: u64,
    allowed: LengthRange,
}

impl FormFile {
    fn new(boundary: Boundary, waiting: Bytes) -> Self {
        Self {
            boundary,
            held: Bytes::new(),
            waiting,
            ended: false,
            length: 0,
            allowed: LengthRange::ANY,
        }
    }

    /// Sets the minimum and maximum size of the file.
    pub fn allow(&mut self, allowed: LengthRange) {
        self.allowed = allowed;
    }

    /// Feeds in more data from the connection. Call [`Self::pull`] until it returns `None` before
    /// adding more.
    pub fn push(&mut self, bytes: Bytes) {
        // Pushing too early would silently drop the pending bytes.
        assert!(self.waiting.is_empty(), "pull until nothing is left before pushing more");
        self.waiting = bytes;
    }

    pub fn is_at_end(&self) -> bool {
        self.ended
    }

    /// Returns the next piece of the file, or `None` if more input is needed or the file has ended.
    pub fn pull(&mut self) -> Result<Option<Bytes>, S3Error> {
        loop {
            if self.ended || (self.held.is_empty() && self.waiting.is_empty()) {
                return Ok(None);
            }
            let data = if self.held.is_empty() { self.take_waiting() } else { self.take_held() };
            let wants_more = self.waiting.is_empty() && !self.ended;
            self.length += data.len() as u64;
            self.allowed.check_so_far(self.length)?;
            if self.ended {
                self.allowed.check(self.length)?;
            }
            match (data.is_empty(), wants_more) {
                (false, _) => return Ok(Some(data)),
                (true, true) => return Ok(None),
                (true, false) => {}
            }
        }
    }

    /// Checks that the form was complete when the body ended.
    pub fn finish(&self) -> Result<(), S3Error> {
        if self.ended { Ok(()) } else { Err(malformed("The form data is truncated.")) }
    }

    fn take_waiting(&mut self) -> Bytes {
        match self.boundary.find(&self.waiting) {
            Some(at) => {
                self.ended = true;
                self.waiting.split_to(at)
            }
            None => {
                let data = self.waiting.split_to(self.boundary.begins_in(&self.waiting));
                self.held = std::mem::take(&mut self.waiting);
                data
            }
        }
    }

    /// Searches for a boundary that straddles the held-back bytes and the new input. Returns the
    /// held-back bytes that turn out to be file data.
    fn take_held(&mut self) -> Bytes {
        let reach = (self.boundary.length() - 1).min(self.waiting.len());
        let seam = [&self.held, self.waiting.get(..reach).unwrap_or_default()].concat();
        if let Some(at) = self.boundary.find(&seam) {
            // The match must start in the held-back bytes, because the new input in `seam` is
            // shorter than a boundary.
            self.ended = true;
            return self.held.split_to(at);
        }
        let begins = self.boundary.begins_in(&seam);
        if begins >= self.held.len() {
            return std::mem::take(&mut self.held);
        }
        // `seam` ends with a partial boundary that begins in the held bytes. Hold this partial
        // boundary until more data arrives.
        let data = self.held.split_to(begins);
        self.waiting.advance(reach);
        self.held = Bytes::from(seam).slice(begins..);
        data
    }
}

/// The delimiter between parts: a line break, `--` and the value of the `boundary` parameter.
#[derive(Debug, Clone)]
struct Boundary(Vec<u8>);

impl Boundary {
    fn from_content_type(content_type: &str) -> Result<Self, S3Error> {
        let not_a_form = || {
            S3Error::new(S3ErrorCode::PreconditionFailed)
                .field("Condition", "Bucket POST must be of the enclosure-type multipart/form-data")
        };
        let media = content_type.split(';').next().unwrap_or_default();
        if !media.trim().eq_ignore_ascii_case("multipart/form-data") {
            return Err(not_a_form());
        }
        let (_, parameters) = parse_parameters(content_type)?;
        let boundary =
            parameters.into_iter().find(|(name, _)| name == "boundary").map(|(_, value)| value);
        let boundary = boundary.ok_or_else(|| malformed("The boundary is missing."))?;
        let is_one = |byte: u8| byte.is_ascii_alphanumeric() || b"'()+_,-./:=? ".contains(&byte);
        if !(1..=70).contains(&boundary.len())
            || !boundary.bytes().all(is_one)
            || boundary.ends_with(' ')
        {
            return Err(malformed("The boundary is not valid."));
        }
        Ok(Self([b"\r\n--", boundary.as_bytes()].concat()))
    }

    fn length(&self) -> usize {
        self.0.len()
    }

    fn find(&self, bytes: &[u8]) -> Option<usize> {
        find(bytes, &self.0)
    }

    /// Returns the position of a partial boundary at the end of `bytes`, or the length of `bytes`
    /// if there is none.
    fn begins_in(&self, bytes: &[u8]) -> usize {
        let from = bytes.len().saturating_sub(self.length() - 1);
        (from..bytes.len())
            .find(|at| bytes.get(*at..).is_some_and(|tail| self.0.starts_with(tail)))
            .unwrap_or(bytes.len())
    }
}

enum BoundaryEnd {
    Wanting,
    /// Another part follows. Its headers start at this offset.
    Part(usize),
    Close,
}

fn boundary_end(bytes: &[u8]) -> Result<BoundaryEnd, S3Error> {
    if bytes.starts_with(b"--") {
        return Ok(BoundaryEnd::Close);
    }
    let padding = bytes.iter().take_while(|byte| matches!(byte, b' ' | b'\t')).count();
    let behind = bytes.get(padding..).unwrap_or_default();
    if padding > MAX_PADDING {
        return Err(malformed("A boundary is followed by too many spaces."));
    }
    match behind {
        [b'\r', b'\n', ..] => Ok(BoundaryEnd::Part(padding + 2)),
        [] | [b'\r'] => Ok(BoundaryEnd::Wanting),
        [b'-'] if padding == 0 => Ok(BoundaryEnd::Wanting),
        _ => Err(malformed("A boundary is not followed by a line break.")),
    }
}

fn no_file() -> S3Error {
    S3ErrorCode::IncorrectNumberOfFilesInPostRequest.into()
}

fn find(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    let first = wanted.first()?;
    let mut from = 0;
    while let Some(rest) = bytes.get(from..) {
        let at = from + rest.iter().position(|byte| byte == first)?;
        if bytes.get(at..)?.starts_with(wanted) {
            return Some(at);
        }
        from = at + 1;
    }
    None
}
