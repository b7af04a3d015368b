//! Tests of key encoding and sort order.

use super::{
    Parts, after_prefix, conversation, dedup, dedup_records, departure, device, devices_of,
    endings, garbage, garbage_queue, members, membership, messages, metadata, origin, queue,
    revision, skipped_ids, user,
};
use crate::conversations::keys::Names;
use crate::model::{ConversationId, DeviceId, UserId};
use crate::store::dedup::DedupHash;
use crate::store::metadata::MetadataKey;
use crate::{
    conversations, members, notifications, presence, reactions, relations, replay, reports,
    signals, threads,
};

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn every_table_keeps_its_bytes() {
    let user_id: UserId = "bob".parse().unwrap();
    let conversation_id: ConversationId = "g-0-1".parse().unwrap();
    let device_id: DeviceId = "tv".parse().unwrap();
    let golden = [
        (messages(&conversation_id, 258), "0105672d302d310000000000000102"),
        (queue(&user_id, 1), "0203626f620000000000000001"),
        (dedup_records(65_536), "030000000000010000"),
        (dedup(&DedupHash([0xee; 16])), "04eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee"),
        (device(&user_id, &device_id), "0503626f627476"),
        (membership(&user_id, &conversation_id), "0603626f62672d302d31"),
        (members(&conversation_id), "07672d302d31"),
        (conversation(&conversation_id), "08672d302d31"),
        (user(&user_id), "09626f62"),
        (revision(&conversation_id, 7), "0a05672d302d310000000000000007"),
        (endings(&conversation_id, 1_024), "0b05672d302d310000000000000400"),
        (departure(&user_id, &conversation_id), "0c03626f62672d302d31"),
        (metadata(&MetadataKey::Setting("filter".parse().unwrap())), "0d000066696c746572"),
        (metadata(&MetadataKey::Device(user_id.clone(), device_id)), "0d0103626f627476"),
        (notifications::keys::preferences(&conversation_id, &user_id), "0d0205672d302d31626f62"),
        (members::keys::cleared(&conversation_id, &user_id), "0d2005672d302d31626f62"),
        (
            reactions::keys::introduced(&conversation_id, 7, &user_id),
            "0d2105672d302d310000000000000007626f62",
        ),
        (relations::keys::relation(&user_id, &"al".parse().unwrap()), "0d0703626f62616c"),
        (relations::keys::blocked_by(&user_id, &"al".parse().unwrap()), "0d0b03626f62616c"),
        (members::keys::banned(&conversation_id), "0d0800672d302d31"),
        (members::keys::muted(&conversation_id, &user_id), "0d0905672d302d31626f62"),
        (members::keys::stay(&conversation_id, &user_id), "0d0a05672d302d31626f62"),
        (members::keys::member(&conversation_id, &user_id), "0d0c05672d302d31626f62"),
        (metadata(&MetadataKey::Queues), "0d0d00"),
        (metadata(&MetadataKey::Queue(user_id.clone())), "0d0e00626f62"),
    ];
    for (key, bytes) in golden {
        assert_eq!(hex(&key), bytes);
    }
}

#[test]
fn the_records_of_edits_reads_and_holders_keep_their_keys() {
    use crate::{files, messages};
    let (user, id): (UserId, ConversationId) = ("u".parse().unwrap(), "g".parse().unwrap());
    let seq = 258_u64.to_be_bytes();
    assert_eq!(messages::keys::former_answer(&id, 258), [b"\x0d\xaa\x01g", &seq[..]].concat());
    assert_eq!(messages::keys::field_versions(&id, 258), [b"\x0d\xab\x01g", &seq[..]].concat());
    let own = messages::keys::older_own_unread(&user, &id, 258);
    assert_eq!(own, [b"\x0d\xac\x01u\x01g", &seq[..]].concat());
    let holder = files::keys::holder(files::FileId([7; 16]), &id, 258);
    assert_eq!(holder, [b"\x0d\xad\x00", &[7; 16][..], b"\x01g", &seq].concat());
}

#[test]
fn the_metadata_records_of_version_10_keep_their_keys() {
    let user_id: UserId = "bob".parse().unwrap();
    let id: ConversationId = "g-0-1".parse().unwrap();
    let golden = [
        (threads::keys::reply(&id, 7, 258), "0d4605672d302d3100000000000000070000000000000102"),
        (
            threads::keys::reply_end(&id, 7, 9, 258),
            "0d4705672d302d31000000000000000700000000000000090000000000000102",
        ),
        (crate::messages::keys::stopped(&id, 258), "0d7805672d302d310000000000000102"),
        (crate::messages::keys::own_unread(&"bob".parse().unwrap(), &id), "0d7903626f62672d302d31"),
        (crate::members::keys::consent(&id, &user_id), "0da005672d302d31626f62"),
        (crate::imports::record::keys::unfinished(id.as_str()), "0d7b00672d302d31"),
        (crate::imports::record::keys::finished(&id), "0d7c00672d302d31"),
        (crate::imports::record::keys::restart(&id), "0d7d00672d302d31"),
        (
            crate::imports::record::keys::fact(&"a".parse().unwrap(), &"b".parse().unwrap(), 4),
            "0d7e22642d31373034303465303534343066343530363263343233303532643561646366620401",
        ),
        (signals::keys::streaming(&id, 258), "0d4805672d302d310000000000000102"),
        (reports::keys::report(258), "0d49000000000000000102"),
        (reports::keys::last_report(), "0d4a00"),
        (reports::keys::report_by(&user_id, 258), "0d4b03626f620000000000000102"),
        (reports::keys::report_about(&user_id, 258), "0d4c03626f620000000000000102"),
        (conversations::keys::keyed("K1"), "0d4d004b31"),
        (conversations::keys::key_of(&id), "0d4e00672d302d31"),
        (
            conversations::keys::named(Names::Conversations, "AÄ", "g-0-1"),
            "0d4f0061c38400672d302d3105",
        ),
        (conversations::keys::named(Names::Users, "Al", "bob"), "0d5000616c00626f6203"),
        (replay::keys::unindexed_names(), "0d5100"),
        (presence::keys::last_seen(&user_id), "0d5200626f62"),
    ];
    for (key, bytes) in golden {
        assert_eq!(hex(&key), bytes);
    }
}

#[test]
fn keys_come_apart_as_they_were_put_together() {
    let user_id: UserId = "bob".parse().unwrap();
    let conversation_id: ConversationId = "g-0-1".parse().unwrap();
    let key = membership(&user_id, &conversation_id);
    let mut parts = Parts::of(&key).unwrap();
    assert_eq!(parts.id::<UserId>().unwrap(), user_id);
    assert_eq!(parts.last_id::<ConversationId>().unwrap(), conversation_id);
    let key = queue(&user_id, 77);
    let mut parts = Parts::of(&key).unwrap();
    assert_eq!(parts.id::<UserId>().unwrap(), user_id);
    assert_eq!(parts.last_number().unwrap(), 77);
}

#[test]
fn a_users_keys_stay_apart_from_those_of_a_user_with_a_longer_name() {
    let short: UserId = "bo".parse().unwrap();
    let long: UserId = "bob".parse().unwrap();
    let id: DeviceId = "b".parse().unwrap();
    let (from, to) = (devices_of(&short), after_prefix(devices_of(&short)));
    assert!(from <= device(&short, &id) && device(&short, &id) < to);
    let other = device(&long, &id);
    assert!(!(from <= other && other < to));
}

#[test]
fn malformed_keys_are_corrupt_and_nothing_worse() {
    for key in [&[][..], &[5], &[5, 200, 1], &[2, 1, b'a', 0, 0], &[9, 0xff]] {
        let parsed = Parts::of(key).and_then(|mut parts| {
            parts.id::<UserId>()?;
            parts.last_number()
        });
        assert!(parsed.is_err());
    }
}

#[test]
fn bookkeeping_keys_keep_their_bytes() {
    assert_eq!(origin(300), [13, 84, 0, 0, 0, 0, 0, 0, 0, 1, 44]);
    assert_eq!([skipped_ids(), garbage_queue()], [[13, 85, 0], [13, 86, 0]]);
    assert_eq!(garbage(300), [13, 87, 0, 0, 0, 0, 0, 0, 0, 1, 44]);
}
