//! Lenient parsers for the JSON fields that SQL clients and scripts produce. Every invalid or
//! unknown field is reported.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use chrono::DateTime;
use roost_config::quote::excerpt;
use roost_protocol::CompactString;
use roost_slack::replace_lone_surrogates;
use roost_storage::limits::MAX_ID_BYTES;
use roost_storage::messages::MAX_DATA_BYTES;
use roost_storage::model::UserId;
use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// March 1973. As seconds it is the year 5138, so any lower time is taken for a mistake.
const EARLIEST_MS: u64 = 100_000_000_000;

/// A value, or what is wrong with it.
pub(super) type Parsed<T> = Result<T, String>;
/// The usable part of a value, and the errors in the rest.
pub(super) type Partial<T> = (Option<T>, Vec<String>);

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
    /// The names of the fields with a problem.
    bad: Vec<String>,
    /// Whether an invalid field makes the whole object unusable.
    is_refused: bool,
}

impl Fields<'_> {
    pub(super) fn has(&self, name: &str) -> bool {
        self.rest.iter().any(|(known, json)| known == name && *json != "null")
    }

    /// Reads an optional field, treating an empty string as a value.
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
        let value = self.exact(name, read);
        self.refuse_if_bad(name);
        value.unwrap_or_default()
    }

    /// An optional list or object, without its bad parts.
    pub(super) fn partial<T>(
        &mut self,
        name: &str,
        read: impl FnOnce(&str) -> Partial<T>,
    ) -> Option<T> {
        let (value, problems) = self.optional(name, |json| Ok(read(json)))?;
        problems.iter().for_each(|why| self.check(false, name, why));
        value
    }

    pub(super) fn users(&mut self, name: &str, max: usize) -> Vec<String> {
        self.partial(name, |json| list(json, max, |json| into_partial(user(json))))
            .unwrap_or_default()
    }

    /// Whether an invalid or unknown (possibly misspelled) field has one of `stems` in its name.
    /// Call this after reading all known fields.
    pub(super) fn has_suspect_field(&self, stems: &[&str]) -> bool {
        let unknown =
            self.rest.iter().filter(|(_, json)| !matches!(*json, "null" | "false" | "0" | "\"\""));
        let mut names =
            unknown.map(|(name, _)| name.as_str()).chain(self.bad.iter().map(String::as_str));
        names.any(|name| stems.iter().any(|stem| corrected(name).contains(stem)))
    }

    /// Refuses the whole object if such a field is [in doubt](Self::has_suspect_field).
    pub(super) fn depends_on(&mut self, stems: &[&str]) {
        self.is_refused |= self.has_suspect_field(stems);
    }

    pub(super) fn has_unknown(&self) -> bool {
        !self.rest.is_empty()
    }

    /// Whether this field has a problem.
    pub(super) fn is_bad(&self, name: &str) -> bool {
        self.bad.iter().any(|bad| bad == name)
    }

    pub(super) fn refuse_if_bad(&mut self, name: &str) {
        self.is_refused |= self.is_bad(name);
    }

    pub(super) fn check(&mut self, is_valid: bool, name: &str, problem: impl Display) {
        if !is_valid {
            self.bad.push(name.to_owned());
            self.problems.push(format!("`{name}` {problem}"));
        }
    }
}

/// Reads an object, and returns all of its problems.
pub(super) fn fields<T>(json: &str, read: impl FnOnce(&mut Fields<'_>) -> T) -> Partial<T> {
    let quoted = unquoted(json);
    let Ok(Object(rest)) = serde_json::from_str(quoted.as_deref().unwrap_or(json)) else {
        return (None, vec!["a JSON object is expected".to_owned()]);
    };
    let mut fields = Fields { rest, problems: Vec::new(), bad: Vec::new(), is_refused: false };
    let value = read(&mut fields);
    for (name, _) in std::mem::take(&mut fields.rest) {
        fields.check(false, &excerpt(&name), "is an unknown field");
    }
    ((!fields.is_refused).then_some(value), fields.problems)
}

/// Lowercases a field name, and corrects it if it is a near miss of an access-restricting field.
fn corrected(name: &str) -> String {
    const RESTRICTING: &str = "left blocked suspended banned terms history retention cleared_to muted_until_ms joined_at_ms joined_after \
        expires_at_ms deleted_at_ms signed_out_at_ms signed_out_devices stand_in file_quota guest archived legal_hold";
    let name = name.to_ascii_lowercase();
    let is_near = |known: &&str| strsim::osa_distance(&name, known) <= 1 + known.len() / 9;
    RESTRICTING.split(' ').find(is_near).map_or_else(|| name.clone(), str::to_owned)
}

/// An object inside another.
pub(super) fn object<T>(json: &str, read: impl FnOnce(&mut Fields<'_>) -> T) -> Partial<T> {
    let (value, problems) = fields(json, read);
    (
        value,
        Vec::from_iter(
            (!problems.is_empty()).then(|| format!("is invalid: {}", problems.join("; "))),
        ),
    )
}

/// Converts an all-or-nothing result into a [`Partial`].
pub(super) fn into_partial<T>(parsed: Parsed<T>) -> Partial<T> {
    parsed.map_or_else(|why| (None, vec![why]), |value| (Some(value), Vec::new()))
}

/// The content of a JSON string. SQL gives a JSON column as one.
fn unquoted(json: &str) -> Option<String> {
    json.starts_with('"').then(|| serde_json::from_str(json).ok())?
}

/// Whether `json` is `null` or an object of only nulls, as an outer join yields for a missing row.
fn is_null_row(json: &str) -> bool {
    json == "null"
        || json.starts_with('{')
            && serde_json::from_str(json).is_ok_and(|Object(all)| {
                !all.is_empty() && all.iter().all(|(_, json)| *json == "null")
            })
}

/// The usable entries of a list, up to its limit.
pub(super) fn list<T>(
    json: &str,
    max: usize,
    read: impl Fn(&str) -> Partial<T>,
) -> Partial<Vec<T>> {
    let quoted = unquoted(json);
    let Ok(mut all) = serde_json::from_str::<Vec<&RawValue>>(quoted.as_deref().unwrap_or(json))
    else {
        return into_partial(Err("is not a list".to_owned()));
    };
    all.retain(|element| !is_null_row(element.get()));
    let (mut values, mut problems) =
        (Vec::new(), Vec::from_iter(within(all.len(), max, "entries").err()));
    for (number, element) in (1..=max).zip(all) {
        let (value, wrong) = read(element.get());
        values.extend(value);
        problems.extend(wrong.iter().map(|why| format!("entry {number} {why}")));
    }
    (Some(values), problems)
}

pub(super) fn within(count: usize, max: usize, unit: &str) -> Parsed<()> {
    if count <= max { Ok(()) } else { Err(format!("has {count} {unit}; the limit is {max}")) }
}

/// A string, or a number as it is written.
fn scalar(json: &str) -> Parsed<String> {
    match json.as_bytes()[0] {
        b'"' => unquoted(json).ok_or_else(|| "has half of a UTF-16 surrogate pair".to_owned()),
        b'-' | b'0'..=b'9' => Ok(json.to_owned()),
        _ => Err("is neither text nor a number".to_owned()),
    }
}

pub(super) fn text(max: usize) -> impl Fn(&str) -> Parsed<String> {
    move |json| {
        let text = scalar(json).or_else(|_| scalar(&replace_lone_surrogates(json)))?;
        within(text.len(), max, "bytes").map(|()| text)
    }
}

/// Parses an ID of at most `max` bytes. Data frames turn 7 into 7.0, which is accepted, and round
/// long numbers, which are rejected.
pub(super) fn key(json: &str, max: usize) -> Parsed<String> {
    let whole = json.strip_suffix(".0");
    let id = scalar(whole.unwrap_or(json))?;
    within(id.len(), max, "bytes")?;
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

/// Parses a boolean, including MySQL's base64 form of a `BIT(1)` column.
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

/// A case-insensitive enum parser. `allowed` lists the values for the error message.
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

/// Parses application data. Non-string values are kept as JSON text.
pub(super) fn data(json: &str) -> Parsed<BTreeMap<CompactString, CompactString>> {
    sized_data(json, |name, text| name.len() + text.len())
}

/// Like [`data`], for a message, whose sources have their own limit.
pub(super) fn message_data(json: &str) -> Parsed<BTreeMap<CompactString, CompactString>> {
    sized_data(json, roost_protocol::limits::counted_data_bytes)
}

fn sized_data(
    json: &str,
    size: fn(&str, &str) -> usize,
) -> Parsed<BTreeMap<CompactString, CompactString>> {
    let (quoted, mut data, mut bytes) = (unquoted(json), BTreeMap::new(), 0);
    let json = quoted.as_deref().unwrap_or(json);
    // PHP and Lua write an empty object as a list.
    if matches!(json, "[]" | "null") {
        return Ok(data);
    }
    let Object(all) = serde_json::from_str(json).map_err(|_| "is not an object")?;
    for (name, json) in all.into_iter().filter(|(_, json)| *json != "null") {
        let text = if json.starts_with('"') { text(usize::MAX)(json)? } else { json.to_owned() };
        bytes += size(&name, &text);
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
