//! The daily hours in which a user is not notified. What arrives meanwhile stays unread, and does not notify later.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use roost_protocol::{ErrorBody, QueryQuietHours, QuietHours};
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::model::UserId;
use roost_storage::store::{MetadataKey, View};

use crate::errors::bad_request;
use crate::requests::query::{Query, Reader};
use crate::requests::write::{Encoder, Write};
use crate::settings::{self, decode, metadata_command};

const MINUTES_PER_DAY: u64 = 24 * 60;

/// Whether this time is within the hours; `None` if they are incomplete or invalid.
fn contain(hours: &QuietHours, at_ms: u64) -> Option<bool> {
    let (from, to) = (hours.from_minute?, hours.to_minute?);
    if from.max(to) >= MINUTES_PER_DAY || from == to {
        return None;
    }
    let zone = TimeZone::get(hours.time_zone.as_deref()?).ok()?;
    let time = zone.to_datetime(Timestamp::from_millisecond(at_ms.try_into().ok()?).ok()?);
    let minute = u64::try_from(i32::from(time.hour()) * 60 + i32::from(time.minute())).ok()?;
    Some(if from < to { (from..to).contains(&minute) } else { !(to..from).contains(&minute) })
}

/// Whether a user has quiet hours at this time.
pub(super) fn cover(view: &View<'_>, user: &UserId, at_ms: u64) -> Result<bool, Fault> {
    let hours = decode(view.metadata(&MetadataKey::QuietHours(user.clone()))?.as_ref());
    Ok(hours.and_then(|hours| contain(&hours, at_ms)) == Some(true))
}

impl Write for QuietHours {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let hours = Some(self).filter(|it| **it != Self::default());
        if hours.is_some_and(|it| contain(it, 0).is_none()) {
            return Err(bad_request(
                "give different `from_minute` and `to_minute` below 1440, and a `time_zone` such as Europe/Berlin",
            ));
        }
        metadata_command(MetadataKey::QuietHours(by.user.clone()), hours)
    }
}

impl Query for QueryQuietHours {
    async fn answer(self, by: Reader<'_>) -> Result<QuietHours, ErrorBody> {
        by.catch_up(self.applied).await?;
        Ok(settings::read(by.service, MetadataKey::QuietHours(by.user)).await?.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use roost_protocol::build;

    use super::*;

    #[test]
    fn the_hours_pass_midnight_and_follow_summer_time() {
        let night = build!(QuietHours {
            from_minute: Some(22 * 60),
            to_minute: Some(7 * 60),
            time_zone: Some("Europe/Berlin".into())
        });
        let at = |time: &str| {
            contain(&night, time.parse::<Timestamp>().unwrap().as_millisecond() as u64)
        };
        let winter =
            ["20:59", "21:00", "05:59", "06:00"].map(|it| at(&format!("2027-01-10T{it}Z")));
        assert_eq!(winter, [false, true, true, false].map(Some));
        assert_eq!([at("2027-07-10T20:00Z"), at("2027-07-10T05:00Z")], [Some(true), Some(false)]);
        assert_eq!(
            contain(&build!(QuietHours { time_zone: Some("Mars".into()), ..night }), 0),
            None
        );
    }
}
