//! Reads and validates a request's fields by name.
//!
//! Error messages name fields and types, never the values sent.

use std::borrow::Cow;
use std::collections::BTreeMap;

use compact_str::CompactString;

use crate::wire::code::ErrorCode;
use crate::wire::limits::{
    MAX_DATA_BYTES, MAX_ID_BYTES, MAX_MARK_BYTES, MAX_REQUEST_VALUES, MAX_SOURCES_BYTES,
    MAX_USERS_PER_REQUEST, SOURCES_KEY,
};
use crate::wire::value::Value;

/// A request that is read from its fields.
pub(crate) trait FromFields: Sized {
    /// Validates the fields; those that it does not ask for are ignored.
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal>;
}

/// A field validation error.
pub(crate) struct Refusal {
    pub(crate) code: ErrorCode,
    pub(crate) message: String,
}

impl Refusal {
    pub(crate) fn bad(name: &str, what: &str) -> Self {
        Self { code: ErrorCode::BadRequest, message: format!("`{name}` {what}") }
    }

    pub(crate) fn missing(name: &str) -> Self {
        Self::bad(name, "is missing")
    }

    /// The error for a value that the decoder may have [skipped](Value::Other).
    fn unreadable(name: &str, kind: &str) -> Self {
        let what =
            format!("is not {kind}, or the request has more than {MAX_REQUEST_VALUES} values");
        Self::bad(name, &what)
    }

    fn too_large(name: &str, max: usize, unit: &str) -> Self {
        Self { code: ErrorCode::TooLarge, message: format!("`{name}` has more than {max} {unit}") }
    }
}

/// An operation's fields, taken out one by one.
pub(crate) struct Fields<'de>(Vec<(Cow<'de, str>, Value<'de>)>);

impl<'de> Fields<'de> {
    pub(crate) fn new(name: &str, value: Value<'de>) -> Result<Self, Refusal> {
        match value {
            Value::Object(fields) => Ok(Self(fields)),
            Value::Null => Ok(Self(Vec::new())),
            Value::Other => Err(Refusal::unreadable(name, "an object")),
            _ => Err(Refusal::bad(name, "is not an object")),
        }
    }

    /// The field's value; null counts as absent. Of a repeated field the last one counts.
    #[inline]
    pub(crate) fn take(&mut self, name: &str) -> Option<Value<'de>> {
        let index = self.0.iter().rposition(|(key, _)| key == name)?;
        match self.0.swap_remove(index).1 {
            Value::Null => None,
            value => Some(value),
        }
    }

    pub(crate) fn text(
        &mut self,
        name: &str,
        max: usize,
    ) -> Result<Option<Cow<'de, str>>, Refusal> {
        match self.take(name) {
            None => Ok(None),
            Some(Value::Text(text)) if text.len() <= max => Ok(Some(text)),
            Some(Value::Text(_)) => Err(Refusal::too_large(name, max, "bytes")),
            Some(_) => Err(Refusal::bad(name, "is not a string")),
        }
    }

    pub(crate) fn optional_text(
        &mut self,
        name: &str,
        max: usize,
    ) -> Result<Option<CompactString>, Refusal> {
        Ok(self.text(name, max)?.map(CompactString::from))
    }

    pub(crate) fn optional_id(&mut self, name: &str) -> Result<Option<CompactString>, Refusal> {
        self.take(name).map(|value| checked_id(name, value)).transpose()
    }

    pub(crate) fn id(&mut self, name: &str) -> Result<CompactString, Refusal> {
        self.optional_id(name)?.ok_or_else(|| Refusal::missing(name))
    }

    pub(crate) fn ids(&mut self, name: &str) -> Result<Vec<CompactString>, Refusal> {
        match self.take(name) {
            None => Err(Refusal::missing(name)),
            Some(value) => ids(name, value, MAX_USERS_PER_REQUEST),
        }
    }

    pub(crate) fn optional_ids(
        &mut self,
        name: &str,
        max: usize,
    ) -> Result<Vec<CompactString>, Refusal> {
        self.take(name).map_or(Ok(Vec::new()), |value| ids(name, value, max))
    }

    /// The elements of a list that may be absent.
    pub(crate) fn list(&mut self, name: &str, max: usize) -> Result<Vec<Value<'de>>, Refusal> {
        self.take(name).map_or(Ok(Vec::new()), |value| list(name, value, max))
    }

    /// Whether a field is there.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(key, value)| key == name && !matches!(value, Value::Null))
    }

    /// Whether there is no body.
    pub(crate) fn lacks_body(&self) -> bool {
        !self.has("body") && !self.has("body_base64")
    }

    /// An optional string map of at most `max` bytes, including keys.
    pub(crate) fn optional_texts(
        &mut self,
        name: &str,
        max: usize,
    ) -> Result<Option<BTreeMap<CompactString, CompactString>>, Refusal> {
        self.sized_texts(name, max, |key, text| key.len() + text.len())
    }

    /// Like [`Self::optional_texts`], but empty if the field is absent.
    pub(crate) fn texts(
        &mut self,
        name: &str,
        max: usize,
    ) -> Result<BTreeMap<CompactString, CompactString>, Refusal> {
        Ok(self.optional_texts(name, max)?.unwrap_or_default())
    }

    /// A message's optional `data`.
    pub(crate) fn message_data(
        &mut self,
    ) -> Result<Option<BTreeMap<CompactString, CompactString>>, Refusal> {
        let size =
            |key: &str, text: &str| if key == SOURCES_KEY { 0 } else { key.len() + text.len() };
        let data = self.sized_texts("data", MAX_DATA_BYTES, size)?;
        match data.as_ref().and_then(|data| data.get(SOURCES_KEY)) {
            Some(sources) if sources.len() > MAX_SOURCES_BYTES => {
                Err(Refusal::too_large(SOURCES_KEY, MAX_SOURCES_BYTES, "bytes"))
            }
            _ => Ok(data),
        }
    }

    fn sized_texts(
        &mut self,
        name: &str,
        max: usize,
        size: fn(&str, &str) -> usize,
    ) -> Result<Option<BTreeMap<CompactString, CompactString>>, Refusal> {
        let Some(value) = self.take(name) else { return Ok(None) };
        let Value::Object(fields) = value else {
            return Err(Refusal::unreadable(name, "an object"));
        };
        let mut texts = BTreeMap::new();
        let mut bytes = 0;
        for (key, value) in fields {
            let Value::Text(text) = value else {
                return Err(Refusal::bad(name, "has a value that is not a string"));
            };
            bytes += size(&key, &text);
            texts.insert(CompactString::from(key), CompactString::from(text));
        }
        if bytes > max { Err(Refusal::too_large(name, max, "bytes")) } else { Ok(Some(texts)) }
    }

    pub(crate) fn optional_u64(&mut self, name: &str) -> Result<Option<u64>, Refusal> {
        match self.take(name) {
            None => Ok(None),
            Some(Value::Unsigned(value)) => Ok(Some(value)),
            Some(_) => Err(Refusal::bad(name, "is not an unsigned integer")),
        }
    }

    pub(crate) fn u64(&mut self, name: &str) -> Result<u64, Refusal> {
        self.optional_u64(name)?.ok_or_else(|| Refusal::missing(name))
    }

    /// A count, saturating at `u32::MAX`.
    pub(crate) fn optional_u32(&mut self, name: &str) -> Result<Option<u32>, Refusal> {
        let value = self.optional_u64(name)?;
        Ok(value.map(|value| u32::try_from(value).unwrap_or(u32::MAX)))
    }

    pub(crate) fn optional_flag(&mut self, name: &str) -> Result<Option<bool>, Refusal> {
        match self.take(name) {
            None => Ok(None),
            Some(Value::Bool(value)) => Ok(Some(value)),
            Some(_) => Err(Refusal::bad(name, "is not a boolean")),
        }
    }

    pub(crate) fn flag(&mut self, name: &str) -> Result<bool, Refusal> {
        Ok(self.optional_flag(name)?.unwrap_or(false))
    }

    pub(crate) fn flag_or_true(&mut self, name: &str) -> Result<bool, Refusal> {
        Ok(self.optional_flag(name)?.unwrap_or(true))
    }

    /// A resume token. An invalid one is not an error: it reads as empty, and is treated as predating a restore.
    pub(crate) fn mark(&mut self, name: &str) -> Option<CompactString> {
        self.take(name).map(|value| match value {
            Value::Text(text) if text.len() <= MAX_MARK_BYTES => text.into(),
            _ => CompactString::default(),
        })
    }

    /// An optional string enum, parsed by `from_text`.
    pub(crate) fn optional_word<T>(
        &mut self,
        name: &str,
        from_text: fn(&str) -> Option<T>,
    ) -> Result<Option<T>, Refusal> {
        match self.take(name) {
            None => Ok(None),
            Some(Value::Text(text)) => match from_text(&text) {
                None => Err(Refusal::bad(name, "is not one of the allowed values")),
                known => Ok(known),
            },
            Some(_) => Err(Refusal::bad(name, "is not a string")),
        }
    }

    pub(crate) fn word<T>(
        &mut self,
        name: &str,
        from_text: fn(&str) -> Option<T>,
    ) -> Result<T, Refusal> {
        self.optional_word(name, from_text)?.ok_or_else(|| Refusal::missing(name))
    }
}

fn ids(name: &str, value: Value<'_>, max: usize) -> Result<Vec<CompactString>, Refusal> {
    list(name, value, max)?.into_iter().map(|value| checked_id(name, value)).collect()
}

fn list<'de>(name: &str, value: Value<'de>, max: usize) -> Result<Vec<Value<'de>>, Refusal> {
    match value {
        Value::List(values) if values.len() > max => Err(Refusal::too_large(name, max, "elements")),
        Value::List(values) => Ok(values),
        Value::Other => Err(Refusal::unreadable(name, "a list")),
        _ => Err(Refusal::bad(name, "is not a list")),
    }
}

pub(crate) fn checked_id(name: &str, value: Value<'_>) -> Result<CompactString, Refusal> {
    match value {
        Value::Text(text) if (1..=MAX_ID_BYTES).contains(&text.len()) => Ok(text.into()),
        Value::Text(_) => {
            Err(Refusal::bad(name, &format!("must be 1 to {MAX_ID_BYTES} bytes long")))
        }
        _ => Err(Refusal::bad(name, "is not a string")),
    }
}
