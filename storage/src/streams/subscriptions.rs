//! A user's subscriptions to the event streams of large conversations. They are stored in one value with the queue's
//! bounds, so that both are read atomically.

use std::fmt;
use std::sync::Arc;

use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::devices::MAX_DEVICES_PER_USER;
use crate::model::ConversationId;
use crate::users::UserRecord;

/// A flag in the stored device count, which means that subscriptions follow.
const HAS_SUBSCRIPTIONS: u32 = 128;

const _: () = assert!(MAX_DEVICES_PER_USER < HAS_SUBSCRIPTIONS as usize);

/// A stream, and how many of its events are already materialized in the user's queue.
type Subscription = (ConversationId, u64);

/// A user's subscriptions, in the order of their streams' ids. Most users have none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Subscriptions(Option<Arc<Vec<Subscription>>>);

impl Subscriptions {
    pub(crate) fn as_slice(&self) -> &[Subscription] {
        self.0.as_ref().map_or(&[], |all| all)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Subscription> {
        self.as_slice().iter()
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(crate) fn contains(&self, id: &ConversationId) -> bool {
        self.iter().any(|(stream, _)| stream == id)
    }

    /// Their approximate heap size.
    pub(crate) fn memory(&self) -> usize {
        self.0.as_ref().map_or(0, |all| 64 + 2 * size_of_val(all.as_slice()))
    }

    /// Begins or moves a subscription, or ends it.
    pub(crate) fn set(&mut self, id: &ConversationId, written: Option<u64>) {
        let all = Arc::make_mut(self.0.get_or_insert_default());
        match (all.binary_search_by(|(stream, _)| stream.cmp(id)), written) {
            (Ok(index), Some(written)) => all[index].1 = written,
            (Ok(index), None) => drop(all.remove(index)),
            (Err(index), Some(written)) => {
                all.reserve_exact(1);
                all.insert(index, (id.clone(), written));
            }
            (Err(_), None) => {}
        }
        if all.is_empty() {
            self.0 = None;
        }
    }
}

/// A user as it is stored. Without subscriptions it has the bytes of its record alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoredUser {
    /// Its `tail` is that of the written part of the queue.
    pub(crate) record: UserRecord,
    pub(crate) subscriptions: Subscriptions,
}

impl From<UserRecord> for StoredUser {
    fn from(record: UserRecord) -> Self {
        Self { record, subscriptions: Subscriptions::default() }
    }
}

impl Serialize for StoredUser {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.subscriptions.is_empty() {
            return self.record.serialize(serializer);
        }
        let devices = self.record.devices + HAS_SUBSCRIPTIONS;
        (UserRecord { devices, ..self.record }, self.subscriptions.as_slice()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for StoredUser {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Stored;

        impl<'de> Visitor<'de> for Stored {
            type Value = StoredUser;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a user's record, and perhaps its subscriptions")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<StoredUser, A::Error> {
                let missing = || A::Error::custom("a part of a user's record is missing");
                let record: UserRecord = parts.next_element()?.ok_or_else(missing)?;
                let Some(devices) = record.devices.checked_sub(HAS_SUBSCRIPTIONS) else {
                    return Ok(record.into());
                };
                let all: Vec<Subscription> = parts.next_element()?.ok_or_else(missing)?;
                if all.is_empty() {
                    return Err(missing());
                }
                let subscriptions = Subscriptions(Some(Arc::new(all)));
                Ok(StoredUser { record: UserRecord { devices, ..record }, subscriptions })
            }
        }

        deserializer.deserialize_tuple(2, Stored)
    }
}
