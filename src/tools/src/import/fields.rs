//! Reads a JSON object as SQL clients and scripts write it, and collects a problem for every field that is wrong or unknown.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use chrono::DateTime;
use roost_config::quote::excerpt;
use roost_protocol::CompactString;
use roost_storage::limits::{MAX_DATA_BYTES, MAX_ID_BYTES};
use roost_storage::model::UserId;
use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// March 1973. As seconds it is the year 5138, so any lower time is taken for a mistake.
const EARLIEST_MS: u64 = 100_000_000_000;

/// A value, or what is wrong with it.
pub(super) type Parsed<T> = Result<T, String>;

/// An object's fields as they are written, so that no digit of a long number and no repeated name is lost.
pub(super) struct Object<'a>(pub(super) Vec<(CompactString, &'a str)>);

impl<'de> Deserialize<'de> for Object<'de> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Object<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some((name, value)) = map.next_entry::<_, &RawValue>()? {
            self.0.push((name, value.get()));
        }
        Ok(self)
    }
}

/// The fields of an object that were not read yet.
pub(super) struct Fields<'a> {
    rest: Vec<(CompactString, &'a str)>,
    problems: Vec<String>,
}

impl Fields<'_> {
    pub(super) fn has(&self, name: &str) -> bool {
        self.rest.iter().any(|(known, json)| known == name && *json != "null")
    }

    /// A field that may be an empty text.
    pub(super) fn exact<T>(
        &mut self,
        name: &str,
        read: impl FnOnce(&str) -> Parsed<T>,
    ) -> Option<T> {
        let json = self.rest.iter().find(|(known, _)| known == name)?.1;
        let count = self.rest.len();
        self.rest.retain(|(known, _)| known != name);
        self.check(self.rest.len() + 1 == count, name, "is given twice");
        (json != "null").then(|| read(json))?.map_err(|why| self.check(false, name, why)).ok()
    }

    /// A field for which `null` and an empty text mean that it is absent.
    pub(super) fn optional<T>(
        &mut self,
        name: &str,
        read: impl FnOnce(&str) -> Parsed<T>,
    ) -> Option<T> {
        self.exact(name, |json| (json != "\"\"").then(|| read(json)).transpose())?
    }

    pub(super) fn or_default<T: Default>(
        &mut self,
        name: &str,
        read: impl FnOnce(&str) -> Parsed<T>,
    ) -> T {
        self.optional(name, read).unwrap_or_default()
    }

    pub(super) fn required<T: Default>(
        &mut self,
        name: &str,
        read: impl FnOnce(&str) -> Parsed<T>,
    ) -> T {
        self.check(self.has(name), name, "is missing");
        self.exact(name, read).unwrap_or_default()
    }

    pub(super) fn check(&mut self, holds: bool, name: &str, otherwise: impl Display) {
        if !holds {
            self.problems.push(format!("`{name}` {otherwise}"));
        }
    }
}

/// Reads an object, or returns all of its problems.
pub(super) fn fields<T>(
    json: &str,
    read: impl FnOnce(&mut Fields<'_>) -> T,
) -> Result<T, Vec<String>> {
    let quoted = unquoted(json);
    let Ok(Object(rest)) = serde_json::from_str(quoted.as_deref().unwrap_or(json)) else {
        return Err(vec!["a JSON object is expected".to_owned()]);
    };
    let mut fields = Fields { rest, problems: Vec::new() };
    let value = read(&mut fields);
    for (name, _) in std::mem::take(&mut fields.rest) {
        fields.check(false, &excerpt(&name), "is an unknown field");
    }
    if fields.problems.is_empty() { Ok(value) } else { Err(fields.problems) }
}

/// An object inside another.
pub(super) fn object<T>(json: &str, read: impl FnOnce(&mut Fields<'_>) -> T) -> Parsed<T> {
    fields(json, read).map_err(|problems| format!("is invalid: {}", problems.join("; ")))
}

/// The content of a JSON string. SQL gives a JSON column as one.
fn unquoted(json: &str) -> Option<String> {
    json.starts_with('"').then(|| serde_json::from_str(json).ok())?
}

/// Whether it is `null`, or an object with nothing else. An outer join gives these where it found no row.
fn is_no_row(json: &str) -> bool {
    json == "null"
        || json.starts_with('{')
            && serde_json::from_str(json).is_ok_and(|Object(all)| {
                !all.is_empty() && all.iter().all(|(_, json)| *json == "null")
            })
}

pub(super) fn list<T>(json: &str, most: usize, read: impl Fn(&str) -> Parsed<T>) -> Parsed<Vec<T>> {
    let quoted = unquoted(json);
    let mut all: Vec<&RawValue> =
        serde_json::from_str(quoted.as_deref().unwrap_or(json)).map_err(|_| "is not a list")?;
    all.retain(|element| !is_no_row(element.get()));
    within(all.len(), most, "entries")?;
    (1..).zip(all).map(|(n, it)| read(it.get()).map_err(|why| format!("entry {n} {why}"))).collect()
}

pub(super) fn within(count: usize, most: usize, unit: &str) -> Parsed<()> {
    if count <= most { Ok(()) } else { Err(format!("has {count} {unit}; the limit is {most}")) }
}

/// A string, or a number as it is written.
fn scalar(json: &str) -> Parsed<String> {
    match json.as_bytes()[0] {
        b'"' => unquoted(json).ok_or_else(|| "has half of a UTF-16 surrogate pair".to_owned()),
        b'-' | b'0'..=b'9' => Ok(json.to_owned()),
        _ => Err("is neither text nor a number".to_owned()),
    }
}

pub(super) fn text(most: usize) -> impl Fn(&str) -> Parsed<String> {
    move |json| scalar(json).and_then(|text| within(text.len(), most, "bytes").map(|()| text))
}

/// An ID of up to so many bytes. A data frame turns 7 into 7.0, and rounds long numbers.
pub(super) fn key(json: &str, most: usize) -> Parsed<String> {
    let whole = json.strip_suffix(".0");
    let id = text(most)(whole.unwrap_or(json))?;
    if !json.starts_with('"') && (json.contains(['e', 'E']) || whole.is_some() && id.len() > 15) {
        return Err(
            "is a floating-point number, which may have lost digits; write it as text".to_owned()
        );
    }
    if id.is_empty() { Err("is empty".to_owned()) } else { Ok(id) }
}

pub(super) fn id(json: &str) -> Parsed<String> {
    key(json, MAX_ID_BYTES)
}

pub(super) fn user(json: &str) -> Parsed<String> {
    Some(id(json)?)
        .filter(|id| id != UserId::feed().as_str())
        .ok_or_else(|| "is reserved".to_owned())
}

/// MySQL writes a `BIT(1)` column in base64.
pub(super) fn flag(json: &str) -> Parsed<bool> {
    match json.trim_matches('"').to_ascii_lowercase().as_str() {
        "true" | "1" | "1.0" | "base64:type16:aq==" => Ok(true),
        "false" | "0" | "0.0" | "base64:type16:aa==" => Ok(false),
        _ => Err("is not true, false, 1 or 0".to_owned()),
    }
}

/// A number, without its fraction.
pub(super) fn whole<T: TryFrom<u64>>(json: &str) -> Parsed<T> {
    let text = scalar(json)?;
    let rounded =
        || text.parse::<f64>().ok().filter(|it| it.is_finite() && *it >= 0.0).map(|it| it as u64);
    let number = text.parse().ok().or_else(rounded).ok_or("is not a number of 0 or more")?;
    T::try_from(number).map_err(|_| "is too large".to_owned())
}

/// One of these words, in any case.
pub(super) fn word<T: DeserializeOwned>(allowed: &'static str) -> impl Fn(&str) -> Parsed<T> {
    move |json| {
        serde_json::from_str(&json.to_ascii_lowercase()).map_err(|_| format!("is not {allowed}"))
    }
}

/// A time in milliseconds since the Unix epoch, or 0.
pub(super) fn time(json: &str) -> Parsed<u64> {
    match whole(json) {
        Ok(1..EARLIEST_MS) => {
            Err("looks like seconds; give milliseconds since 1970, or RFC 3339".to_owned())
        }
        Ok(ms) => Ok(ms),
        Err(_) => {
            let text = scalar(json)?.replace(" UTC", "Z");
            // PostgreSQL and `strftime` shorten the offset.
            let read = |text: &str| {
                DateTime::parse_from_rfc3339(text).or_else(|_| {
                    DateTime::parse_from_str(
                        &text.replacen('T', " ", 1),
                        "%Y-%m-%d %H:%M:%S%.f %#z",
                    )
                })
            };
            match read(&text).map(|time| u64::try_from(time.timestamp_millis())) {
                Ok(Ok(ms @ (0 | EARLIEST_MS..))) => Ok(ms),
                Ok(_) => {
                    Err("is before March 1973; were seconds taken for milliseconds?".to_owned())
                }
                Err(_) if read(&format!("{text}Z")).is_ok() => {
                    Err("has no time zone; add Z or an offset such as +08:00".to_owned())
                }
                Err(_) => Err(
                    "is neither milliseconds since 1970 nor RFC 3339, such as 2020-01-31T12:00:00Z"
                        .to_owned(),
                ),
            }
        }
    }
}

/// The application's own data. A value that is no text keeps its JSON.
pub(super) fn data(json: &str) -> Parsed<BTreeMap<CompactString, CompactString>> {
    let (quoted, mut data, mut bytes) = (unquoted(json), BTreeMap::new(), 0);
    let json = quoted.as_deref().unwrap_or(json);
    // PHP and Lua write an empty object as a list.
    if matches!(json, "[]" | "null") {
        return Ok(data);
    }
    let Object(all) = serde_json::from_str(json).map_err(|_| "is not an object")?;
    for (name, json) in all.into_iter().filter(|(_, json)| *json != "null") {
        let text = if json.starts_with('"') { scalar(json)? } else { json.to_owned() };
        bytes += name.len() + text.len();
        if data.insert(name, text.into()).is_some() {
            return Err("has a name twice".to_owned());
        }
    }
    within(bytes, MAX_DATA_BYTES, "bytes").map(|()| data)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_read_only_if_it_is_unambiguous() {
        let texts = [
            "1500000000120",
            "2017-07-14T02:40:00.12Z",
            "2017-07-14 10:40:00.120999+08:00",
            "2017-07-14 04:40:00.12+02",
            "2017-07-13T21:40:00.120-0500",
        ];
        let numbers = ["1500000000120", "1500000000120.000", "1.50000000012e12"];
        for json in texts.map(|it| format!("{it:?}")).iter().map(String::as_str).chain(numbers) {
            assert_eq!(time(json), Ok(1_500_000_000_120), "{json}");
        }
        for (json, cause) in [
            ("1500000000.12", "seconds"),
            ("\"1970-01-18T08:40:00Z\"", "seconds"),
            ("\"2017-07-14 02:40:00\"", "zone"),
            ("\"01/02/2017\"", "RFC 3339"),
            ("-1", "RFC 3339"),
        ] {
            assert!(time(json).unwrap_err().contains(cause), "{json}");
        }
    }

    #[test]
    fn a_numeric_id_keeps_every_digit_or_is_refused() {
        assert_eq!(id("123456789012345678901234").unwrap(), "123456789012345678901234");
        assert_eq!([id("7.0").unwrap(), id("\"7.0\"").unwrap()], ["7", "7.0"]);
        assert!(
            ["1.2e18", "1234567890123456768.0", "true", "\"\""]
                .iter()
                .all(|json| id(json).is_err())
        );
    }
}
