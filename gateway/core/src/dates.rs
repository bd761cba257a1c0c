//! S3 date and time formats. All times are in UTC.

use std::fmt::Display;
use std::time::{Duration, SystemTime};

use smol_str::SmolStr;
use time::format_description::well_known::{Rfc2822, Rfc3339};
use time::{Date, Month, OffsetDateTime, PrimitiveDateTime, Time};
use types::Timestamp;

const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
/// Latest time that can be formatted, in milliseconds: the end of the year 9999. Later times can
/// only result from a bug and are clamped to this one.
const LAST: u64 = 253_402_300_799_999;

/// Formats a time for headers such as `Last-Modified`: `Sun, 06 Nov 1994 08:49:37 GMT`.
pub fn format_http_date(at: Timestamp) -> String {
    http_date(at).to_string()
}

/// Like [`format_http_date`], but does not allocate.
pub fn http_date(at: Timestamp) -> impl Display {
    httpdate::HttpDate::from(SystemTime::UNIX_EPOCH + Duration::from_millis(at.0.min(LAST)))
}

/// Formats a time for XML bodies: `1994-11-06T08:49:37.000Z`.
pub fn format_iso8601(at: Timestamp) -> String {
    iso8601(at).as_str().to_owned()
}

/// Like [`format_iso8601`], but does not allocate.
pub fn iso8601(at: Timestamp) -> TimeText<24> {
    let [year, month, day, hour, minute, second] = civil(at);
    let millisecond = (at.0.min(LAST) % 1000) as u32;
    fill(
        b"0000-00-00T00:00:00.000Z",
        &[
            (4, year),
            (7, month),
            (10, day),
            (13, hour),
            (16, minute),
            (19, second),
            (23, millisecond),
        ],
    )
}

/// A formatted time of `N` ASCII characters.
#[derive(Debug, Clone, Copy)]
pub struct TimeText<const N: usize>([u8; N]);

impl<const N: usize> TimeText<N> {
    pub fn as_str(&self) -> &str {
        str::from_utf8(&self.0).expect("templates and digits are ASCII")
    }
}

/// Writes numbers into a zero-filled template. Each field is an `(end offset, value)` pair. This
/// runs for every request and every listed object, and `format!` is slow at padding.
fn fill<const N: usize>(template: &[u8; N], fields: &[(usize, u32)]) -> TimeText<N> {
    let mut text = *template;
    for &(mut end, mut value) in fields {
        while value > 0 {
            end -= 1;
            text[end] = b'0' + (value % 10) as u8;
            value /= 10;
        }
    }
    TimeText(text)
}

/// Formats the timestamp of a bucket, object, part or upload for XML bodies:
/// `1994-11-06T08:49:37.000Z`.
///
/// Like S3, it truncates the time to whole seconds, the precision of `Last-Modified`. Clients that
/// compare a listing with a HEAD response therefore see no difference.
pub fn format_xml_time(at: Timestamp) -> String {
    xml_time(at).as_str().to_owned()
}

/// Like [`format_xml_time`], but does not allocate.
pub(crate) fn xml_time(at: Timestamp) -> TimeText<24> {
    iso8601(Timestamp(at.0 - at.0 % 1000))
}

/// Formats a time for Signature Version 4: `19941106T084937Z`.
pub fn format_iso_basic(at: Timestamp) -> String {
    iso_basic(at).as_str().to_owned()
}

/// Like [`format_iso_basic`], but does not allocate.
pub(crate) fn iso_basic(at: Timestamp) -> TimeText<16> {
    let [year, month, day, hour, minute, second] = civil(at);
    let fields = [(4, year), (6, month), (8, day), (11, hour), (13, minute), (15, second)];
    fill(b"00000000T000000Z", &fields)
}

/// Formats a time for access logs: `06/Nov/1994:08:49:37 +0000`.
pub fn format_log_time(at: Timestamp) -> String {
    let t = utc(at);
    let month = MONTHS[usize::from(u8::from(t.month()) - 1)];
    format!(
        "{:02}/{month}/{:04}:{:02}:{:02}:{:02} +0000",
        t.day(),
        t.year(),
        t.hour(),
        t.minute(),
        t.second()
    )
}

/// Returns year, month, day, hour, minute and second.
pub(crate) fn civil(at: Timestamp) -> [u32; 6] {
    let t = utc(at);
    let (year, small) = (u32::try_from(t.year()).unwrap_or(0), |n: u8| u32::from(n));
    [
        year,
        small(u8::from(t.month())),
        small(t.day()),
        small(t.hour()),
        small(t.minute()),
        small(t.second()),
    ]
}

/// Formats the date of a credential scope: `19941106`.
pub fn format_scope_date(at: Timestamp) -> SmolStr {
    let [year, month, day, ..] = civil(at);
    fill(b"00000000", &[(4, year), (6, month), (8, day)]).as_str().into()
}

/// Parses `19941106T084937Z` and no other format.
pub fn parse_iso_basic(text: &str) -> Option<Timestamp> {
    let bytes = text.as_bytes();
    if bytes.len() != 16 || bytes[8] != b'T' || bytes[15] != b'Z' {
        return None;
    }
    let number = |from: usize, to: usize| digits(text.get(from..to)?);
    let date = calendar_date(number(0, 4)?, number(4, 6)?, number(6, 8)?)?;
    timestamp(date, number(9, 11)?, number(11, 13)?, number(13, 15)?)
}

/// Parses the three HTTP date formats (<https://www.rfc-editor.org/rfc/rfc9110#section-5.6.7>) and
/// the one used in e-mail, which some clients send.
///
/// ```
/// use gateway_core::dates::parse_http_date;
///
/// let date = parse_http_date("Sun, 06 Nov 1994 08:49:37 GMT").expect("valid");
/// assert_eq!(date.seconds(), 784_111_777);
/// assert_eq!(parse_http_date("yesterday"), None);
/// ```
pub fn parse_http_date(text: &str) -> Option<Timestamp> {
    let text = text.trim();
    let Ok(at) = httpdate::parse_http_date(text) else { return rfc2822(text) };
    let since_epoch = at.duration_since(SystemTime::UNIX_EPOCH).ok()?;
    since_epoch.as_secs().checked_mul(1000).map(Timestamp)
}

/// Parses `1994-11-06T08:49:37Z`, with or without fractional seconds and with any time zone.
pub fn parse_iso8601(text: &str) -> Option<Timestamp> {
    let at = OffsetDateTime::parse(text.trim(), &Rfc3339).ok()?;
    u64::try_from(at.unix_timestamp_nanos() / 1_000_000).ok().map(Timestamp)
}

/// Converts a time to UTC, without its milliseconds.
fn utc(at: Timestamp) -> OffsetDateTime {
    let seconds = (at.0.min(LAST) / 1000).cast_signed();
    OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH)
}

/// Parses the date format used in e-mail, `Sun, 6 Nov 1994 08:49:37 -0000`. The time zone may also
/// be `GMT` or `UTC`.
fn rfc2822(text: &str) -> Option<Timestamp> {
    let named = text.strip_suffix("GMT").or_else(|| text.strip_suffix("UTC"));
    let at = match named {
        Some(start) => OffsetDateTime::parse(&format!("{start}+0000"), &Rfc2822),
        None => OffsetDateTime::parse(text, &Rfc2822),
    };
    u64::try_from(at.ok()?.unix_timestamp()).ok()?.checked_mul(1000).map(Timestamp)
}

fn digits(text: &str) -> Option<u32> {
    let well_formed = (1..=4).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_digit());
    well_formed.then(|| text.parse().ok()).flatten()
}

fn calendar_date(year: u32, month: u32, day: u32) -> Option<Date> {
    let month = Month::try_from(u8::try_from(month).ok()?).ok()?;
    Date::from_calendar_date(i32::try_from(year).ok()?, month, u8::try_from(day).ok()?).ok()
}

fn timestamp(date: Date, hour: u32, minute: u32, second: u32) -> Option<Timestamp> {
    let clock = Time::from_hms(
        u8::try_from(hour).ok()?,
        u8::try_from(minute).ok()?,
        u8::try_from(second).ok()?,
    )
    .ok()?;
    let seconds = PrimitiveDateTime::new(date, clock).assume_utc().unix_timestamp();
    u64::try_from(seconds).ok()?.checked_mul(1000).map(Timestamp)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const AT: Timestamp = Timestamp(784_111_777_000);

    #[test]
    fn all_date_formats_parse_to_the_same_time() {
        for text in [
            "Sun, 06 Nov 1994 08:49:37 GMT",
            "Sunday, 06-Nov-94 08:49:37 GMT",
            "Sun Nov  6 08:49:37 1994",
            "Sun, 06 Nov 1994 08:49:37 UTC",
            "Sun, 6 Nov 1994 08:49:37 GMT",
            "Sun, 06 Nov 1994 08:49:37 -0000",
            "Sun, 06 Nov 1994 09:49:37 +0100",
        ] {
            assert_eq!(parse_http_date(text), Some(AT), "{text}");
        }
        assert_eq!(parse_iso_basic("19941106T084937Z"), Some(AT));
        for text in
            ["1994-11-06T08:49:37Z", "1994-11-06T08:49:37.000Z", "1994-11-06T10:49:37+02:00"]
        {
            assert_eq!(parse_iso8601(text), Some(AT), "{text}");
        }
    }

    #[test]
    fn invalid_dates_are_rejected() {
        for bad in [
            "",
            "0",
            "yesterday",
            "Sun, 31 Feb 1994 08:49:37 GMT",
            "Sun, 06 Nov 1994 25:49:37 GMT",
            "Sun, 06 Nov 1950 08:49:37 GMT",
            "Sun, é6 Nov 1994 08:49:37 GMT",
        ] {
            assert_eq!(parse_http_date(bad), None, "{bad}");
        }
        for bad in
            ["", "19941106T084937", "1994110éT08493Z", "19941306T084937Z", "+9941106T084937Z"]
        {
            assert_eq!(parse_iso_basic(bad), None, "{bad}");
        }
    }

    #[test]
    fn dates_are_formatted_as_clients_expect_them() {
        assert_eq!(format_http_date(AT), "Sun, 06 Nov 1994 08:49:37 GMT");
        assert_eq!(format_iso8601(Timestamp(AT.0 + 7)), "1994-11-06T08:49:37.007Z");
        assert_eq!(format_xml_time(Timestamp(AT.0 + 999)), "1994-11-06T08:49:37.000Z");
        assert_eq!(format_iso8601(Timestamp(u64::MAX)), "9999-12-31T23:59:59.999Z");
    }

    proptest! {
        #[test]
        fn a_formatted_date_parses_back(seconds in 0_u64..253_402_300_800) {
            let at = Timestamp(seconds * 1000);
            prop_assert_eq!(parse_http_date(&format_http_date(at)), Some(at));
            prop_assert_eq!(parse_iso_basic(&format_iso_basic(at)), Some(at));
        }

        #[test]
        fn no_text_makes_the_parser_panic(text in "\\PC{0,40}") {
            let _ = parse_http_date(&text);
            let _ = parse_iso_basic(&text);
        }
    }
}
