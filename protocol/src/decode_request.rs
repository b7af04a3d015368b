//! From a frame's bytes to a [`Request`](crate::Request), or to the answer that it deserves.
//!
//! A request that cannot be carried out still has an id, and its client waits for an answer: so
//! this decoder reads the whole envelope first and judges the fields afterwards, by name. Messages
//! name fields and kinds, never what was sent.

use std::borrow::Cow;
use std::cell::Cell;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use crate::code::ErrorCode;
use crate::fields::Refusal;
use crate::mend::REPLACEMENT;
use crate::request::OperationKind;
use crate::value::{Budget, KeySeed, Value, ValueSeed, no_object, skip_value};
use crate::whole::{AnyKind, AnyOperation};

/// Why bytes are no request that could be carried out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// They are no envelope with an id: the connection ends with `bad_frame`.
    #[error("bad frame: {0}")]
    BadFrame(&'static str),
    /// They are an envelope; its request is answered with this error, and the connection goes on.
    #[error("{code}: {message}")]
    Refused {
        /// The request's id.
        id: u64,
        /// What it asks for, if that is one released operation.
        operation: Option<OperationKind>,
        /// `bad_request`, `too_large` or `unknown_operation`.
        code: ErrorCode,
        /// Which field, and what is wrong with it.
        message: String,
    },
}

impl RequestError {
    /// A request that has an id, and could not be read any further.
    pub(crate) fn unreadable(id: u64, message: &str) -> Self {
        let message = message.to_owned();
        Self::Refused { id, operation: None, code: ErrorCode::BadRequest, message }
    }
}

/// What people write and read: where half a character was, they see that something is missing.
const FREE_TEXTS: [&str; 3] = ["body", "name", "reason"];

/// Reads an envelope's fields; the caller checks that nothing follows.
#[derive(Default)]
pub(crate) struct EnvelopeSeed<'i> {
    /// Told the request's id as soon as it is read: what comes after it may be unreadable.
    pub(crate) id: Option<&'i Cell<Option<u64>>>,
}

/// An envelope whose fields nobody has judged.
pub(crate) struct Envelope<'de> {
    id: Option<u64>,
    operation: Option<(AnyKind, Value<'de>)>,
    /// The first key that is neither `id` nor an operation.
    unknown: Option<Cow<'de, str>>,
    operations: usize,
}

impl<'de> DeserializeSeed<'de> for EnvelopeSeed<'_> {
    type Value = Envelope<'de>;
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Envelope<'de>, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for EnvelopeSeed<'_> {
    type Value = Envelope<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an envelope")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Envelope<'de>, A::Error> {
        let mut budget = Budget::new();
        let mut envelope = Envelope { id: None, operation: None, unknown: None, operations: 0 };
        while let Some(key) = map.next_key_seed(KeySeed)? {
            if key == "id" {
                envelope.id = match map.next_value_seed(ValueSeed::new(&mut budget))? {
                    Value::Unsigned(id) => Some(id),
                    _ => None,
                };
                if let Some(told) = self.id {
                    told.set(envelope.id);
                }
            } else if let Some(kind) = AnyKind::from_text(&key) {
                let value = map.next_value_seed(ValueSeed::new(&mut budget))?;
                envelope.operation = Some((kind, value));
                envelope.operations += 1;
            } else {
                skip_value(&mut map)?;
                envelope.unknown.get_or_insert(key);
            }
        }
        Ok(envelope)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, _seq: A) -> Result<Envelope<'de>, A::Error> {
        Err(no_object())
    }
}

impl Envelope<'_> {
    /// The same after it was mended: an id with another character in it would be another id, so it
    /// counts as none.
    pub(crate) fn with_exact_ids(mut self) -> Self {
        if let Some((_, value)) = &mut self.operation {
            spoil_mended_ids(value);
        }
        self
    }

    /// Judges the fields.
    pub(crate) fn into_request(self) -> Result<(u64, AnyOperation), RequestError> {
        let id =
            self.id.ok_or(RequestError::BadFrame("`id` is missing or not an unsigned integer"))?;
        let operation = self.operation.as_ref().and_then(|(kind, _)| kind.released());
        let operation = operation.filter(|_| self.operations == 1);
        let refused = |code, message| RequestError::Refused { id, operation, code, message };
        if self.operations > 1 {
            return Err(refused(ErrorCode::BadRequest, "more than one operation".to_owned()));
        }
        match (self.operation, self.unknown) {
            (Some((kind, value)), _) => {
                let operation = AnyOperation::read(kind, value)
                    .map_err(|Refusal { code, message }| refused(code, message))?;
                Ok((id, operation))
            }
            (None, Some(name)) => {
                let name: String = name.chars().filter(|c| !c.is_control()).take(32).collect();
                Err(refused(ErrorCode::UnknownOperation, format!("unknown operation `{name}`")))
            }
            (None, None) => Err(refused(ErrorCode::BadRequest, "no operation".to_owned())),
        }
    }
}

fn spoil_mended_ids(value: &mut Value<'_>) {
    match value {
        Value::Text(text) if text.contains(REPLACEMENT) => *value = Value::Other,
        Value::List(values) => values.iter_mut().for_each(spoil_mended_ids),
        Value::Object(fields) => {
            let ids = fields.iter_mut().filter(|(key, _)| !FREE_TEXTS.contains(&key.as_ref()));
            ids.for_each(|(_, value)| spoil_mended_ids(value));
        }
        _ => {}
    }
}
