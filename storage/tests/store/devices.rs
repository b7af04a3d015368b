//! Devices: registration, acknowledgements and the per-user limit.

use crate::commands::refused;
use crate::support::*;
use roost_storage::command::{Command, Effect, Rejection, Reply};
use roost_storage::devices::{DeviceKind, MAX_DEVICES_PER_USER};
use roost_storage::version;

#[test]
fn devices_keep_their_cursors() {
    let mut node = Node::new();
    assert_eq!(node.run(register("bob", "phone")), Ok(Reply::Cursor { cursor: 0 }));
    for n in 0..5 {
        node.run(send_to("alice", "bob", &n.to_string(), "hi")).unwrap();
    }
    let applied = node.apply_at(0, vec![acknowledge("bob", "phone", 3)]);
    assert_eq!(applied.outcomes, [Ok(Reply::Cursor { cursor: 3 })]);
    let moved = Effect::CursorMoved { user: user("bob"), device: device("phone"), cursor: 3 };
    assert_eq!(applied.effects, [moved]);
    let again = node.apply_at(0, vec![acknowledge("bob", "phone", 2)]);
    assert_eq!(again.outcomes, [Ok(Reply::Cursor { cursor: 3 })]);
    assert!(again.effects.is_empty());
    let future = acknowledge("bob", "phone", 6);
    assert!(matches!(refused(&mut node, future), Rejection::BadRequest(_)));
    let unknown = acknowledge("bob", "watch", 1);
    assert_eq!(refused(&mut node, unknown), Rejection::NotFound("device".to_owned()));
    let kind = DeviceKind::Web;
    let (bob, phone) = (user("bob"), device("phone"));
    let web = Command::RegisterDevice { user: bob.clone(), device: phone.clone(), kind };
    assert_eq!(node.run(web), Ok(Reply::Cursor { cursor: 3 }));
    let record = node.store.view(|view| view.device(&bob, &phone)).unwrap().unwrap();
    assert_eq!((record.kind, record.cursor), (DeviceKind::Web, 3));
    assert_eq!(node.store.devices(&bob).unwrap(), [(phone, record)]);
}

#[test]
fn a_user_has_a_bounded_number_of_devices() {
    let mut node = Node::new();
    for n in 0..MAX_DEVICES_PER_USER {
        node.run(register("bob", &n.to_string())).unwrap();
    }
    node.store.checkpoint().unwrap();
    assert!(matches!(refused(&mut node, register("bob", "one more")), Rejection::TooLarge(_)));
    node.run(register("bob", "7")).unwrap();
    assert_eq!(node.store.devices(&user("bob")).unwrap().len(), MAX_DEVICES_PER_USER);
}

#[test]
fn the_least_recently_used_device_is_evicted() {
    const DAY: u64 = 24 * 60 * 60 * 1_000;
    let mut node = Node::new();
    node.run(send_to("alice", "bob", "1", "hi")).unwrap();
    node.run(activate_version(version::DEVICE_REPLACEMENT)).unwrap();
    let logins = MAX_DEVICES_PER_USER as u64 + 10;
    for n in 0..logins {
        let day = vec![register("bob", &n.to_string()), register("bob", "phone")];
        let applied = node.apply_at(n * DAY, day);
        assert!(applied.outcomes.iter().all(Result::is_ok), "{applied:?}");
        let evicted = (n + 1).checked_sub(MAX_DEVICES_PER_USER as u64).map(|oldest| {
            let device = device(&oldest.to_string());
            Effect::CursorMoved { user: user("bob"), device, cursor: 0 }
        });
        assert_eq!(applied.effects, Vec::from_iter(evicted));
        if n % 20 == 0 {
            node.store.checkpoint().unwrap();
        }
    }
    let devices = node.store.devices(&user("bob")).unwrap();
    let mut left: Vec<String> = devices.into_iter().map(|(id, _)| id.to_string()).collect();
    left.sort_by_key(|id| id.parse::<u64>().ok());
    let newest = (logins + 1 - MAX_DEVICES_PER_USER as u64..logins).map(|n| n.to_string());
    assert!(left.into_iter().eq(std::iter::once("phone".to_owned()).chain(newest)));
    // An acknowledgement also updates the last-used time, at most once a day.
    let used = |node: &Node| {
        let phone = node.store.view(|view| view.device(&user("bob"), &device("phone")));
        phone.unwrap().unwrap().used_at_ms
    };
    let recorded = used(&node);
    node.apply_at((logins + 3) * DAY, vec![acknowledge("bob", "phone", 1)]);
    assert_eq!((recorded, used(&node)), ((logins - 1) * DAY, (logins + 3) * DAY));
}

#[test]
fn a_device_that_was_removed_comes_back_as_a_new_one() {
    let mut node = Node::new();
    node.run(send_to("alice", "bob", "1", "hi")).unwrap();
    node.run(register("bob", "phone")).unwrap();
    node.run(acknowledge("bob", "phone", 1)).unwrap();
    node.store.checkpoint().unwrap();
    let remove = Command::RemoveDevice { user: user("bob"), device: device("phone") };
    let applied = node.apply_at(0, vec![remove.clone()]);
    let removed = Effect::DeviceRemoved { user: user("bob"), device: device("phone") };
    assert_eq!((applied.outcomes, applied.effects), (vec![Ok(Reply::Deleted)], vec![removed]));
    let missing = Err(Rejection::NotFound("device".to_owned()));
    for _ in 0..3 {
        assert_eq!(node.run(remove.clone()), missing);
        assert_eq!(node.run(acknowledge("bob", "phone", 1)), missing);
        assert!(node.store.devices(&user("bob")).unwrap().is_empty());
        node.store.checkpoint().unwrap();
    }
    assert_eq!(node.run(register("bob", "phone")), Ok(Reply::Cursor { cursor: 0 }));
    assert_eq!(node.store.counts().devices, 1);
}

#[test]
fn a_device_with_a_push_token_is_evicted_last() {
    for (active, is_kept) in [(version::NOTIFIED_DEVICES - 1, false), (version::NEWEST, true)] {
        let mut node = Node::new();
        let about = roost_storage::store::MetadataKey::Device(user("bob"), device("phone"));
        let token = Command::SetMetadata { about, value: Some("token".into()) };
        node.apply_at(0, vec![activate_version(active), register("bob", "phone"), token]);
        for n in 1..=2 * MAX_DEVICES_PER_USER as u64 {
            node.run_at(n, register("bob", &n.to_string())).unwrap();
        }
        let devices = node.store.devices(&user("bob")).unwrap();
        assert_eq!(devices.len(), MAX_DEVICES_PER_USER);
        assert_eq!(devices.iter().any(|(id, _)| *id == device("phone")), is_kept);
    }
}
