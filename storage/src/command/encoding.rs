//! A command's bytes: the number of its row, then its fields.

use std::fmt;

use serde::de::{EnumAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::Command;
use crate::codec;

impl Command {
    /// Its encoded size in a log entry.
    pub fn encoded_len(&self) -> usize {
        codec::encoded_len(self)
    }
}

impl<'de> Deserialize<'de> for Command {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_enum("Command", &[], ByNumber)
    }
}

struct ByNumber;

impl<'de> Visitor<'de> for ByNumber {
    type Value = Command;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a command")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, command: A) -> Result<Command, A::Error> {
        let (number, fields) = command.variant()?;
        Command::decode(number, fields)
    }
}
