//! The permissions of version 7, compared with version 6.

use roost_storage::command::{Actor, Attempt, Command, Condition, Ground, Rejection, Retired};
use roost_storage::conversations::{ConversationUpdate, Terms};
use roost_storage::members::{MuteOrBan, Role};
use roost_storage::messages::{Extras, HistoryRange, PostRequest, Target};
use roost_storage::notifications::PreferencesUpdate;
use roost_storage::queues::ItemContent;
use roost_storage::reactions::MAX_REACTIONS_INTRODUCED;
use roost_storage::relations::RelationUpdate;
use roost_storage::version;

use crate::support::*;

const GROUP: &str = "g-0-1";

/// Runs a scenario under both versions, in alice's group with bob, carol and one message from her.
fn with_both_versions(scenario: fn(&mut Node, bool)) {
    for version in [version::PERMISSIONS - 1, version::PERMISSIONS] {
        let mut node = Node::new();
        node.run(activate_version(version)).unwrap();
        node.group("alice", &["bob", "carol"]);
        node.run(send("alice", GROUP, "1", "first")).unwrap();
        scenario(&mut node, version == version::PERMISSIONS);
        assert_integrity(&node);
    }
}

fn clear_history(who: &str) -> Command {
    let payload = PreferencesUpdate { cleared_to: Some(1), ..PreferencesUpdate::default() };
    Command::SetPreferences { user: user(who), conversation: conversation(GROUP), payload }
}

fn reply(who: &str, target: Target, name: &str, to: u64) -> Command {
    let extras = Extras { reply_to: Some(to), ..Extras::default() };
    let payload = PostRequest::Message {
        target,
        body: "re".into(),
        content_type: None,
        ttl_ms: None,
        extras,
    };
    let (user, client_id) = (user(who), client_id(name));
    Command::Post { user, client_id, attempt: Attempt(1), asked: None, payload }
}

fn react(who: &str, text: &str, on: bool) -> Command {
    let (user, conversation) = (user(who), conversation(GROUP));
    Command::React { user, conversation, seq: 1, reaction: text.into(), on }
}

#[test]
fn a_reply_may_name_what_retention_removed_but_not_a_deleted_conversations_message() {
    with_both_versions(|node, is_v7| {
        node.run(Command::Retired(Retired::Release { conversation: conversation(GROUP), to: 1 }))
            .unwrap();
        let group = || Target::Conversation(conversation(GROUP));
        assert_eq!(node.run(reply("bob", group(), "a", 1)).is_ok(), is_v7);
        assert!(node.run(reply("bob", group(), "b", 0)).is_err());
        assert!(node.run(reply("bob", group(), "c", 3)).is_err());
        let direct = Target::User(user("bob"));
        node.run(send_to("alice", "bob", "2", "old")).unwrap();
        node.run(delete(direct.conversation(&user("alice")).as_str())).unwrap();
        node.run(send_to("alice", "bob", "3", "new")).unwrap();
        assert!(node.run(reply("alice", direct, "d", 1)).is_err());
    });
}

#[test]
fn a_muted_member_becomes_owner_only_as_a_last_resort() {
    with_both_versions(|node, is_v7| {
        let (id, payload) = (conversation(GROUP), MuteOrBan::Muted { until_ms: u64::MAX });
        let (actor, conversation) = (Actor::Admin, id.clone());
        node.run(Command::Restrain { actor, conversation, user: user("bob"), payload }).unwrap();
        let owns =
            |node: &Node, who| node.store.members(&id).unwrap()[&user(who)].role == Role::Owner;
        node.run(leave("alice", GROUP)).unwrap();
        assert_eq!(owns(node, "carol"), is_v7);
        node.run(leave("carol", GROUP)).unwrap();
        assert!(owns(node, "bob"));
    });
}

#[test]
fn one_member_cannot_use_up_the_reactions_even_by_taking_them_back() {
    with_both_versions(|node, is_v7| {
        let mut introduced = 0;
        while node.run(react("bob", &introduced.to_string(), true)).is_ok() {
            node.run(react("bob", &introduced.to_string(), false)).unwrap();
            introduced += 1;
        }
        assert_eq!(introduced == MAX_REACTIONS_INTRODUCED, is_v7);
        node.reopen();
        assert!(matches!(node.run(react("bob", "new", true)), Err(Rejection::TooLarge(_))));
        assert_eq!(node.run(react("carol", "new", true)).is_ok(), is_v7);
        assert_eq!(node.run(react("bob", "new", true)).is_ok(), is_v7);
    });
}

#[test]
fn cleared_history_returns_neither_by_joining_again_nor_by_an_edit() {
    with_both_versions(|node, is_v7| {
        node.run(clear_history("bob")).unwrap();
        node.run(leave("bob", GROUP)).unwrap();
        node.reopen();
        node.run(add(by("alice"), GROUP, &["bob"])).unwrap();
        let (id, bob) = (conversation(GROUP), user("bob"));
        let page =
            node.store.view(|view| view.history(&id, Some(&bob), HistoryRange::Newest, 9, 0));
        assert_eq!(page.unwrap().messages.is_empty(), is_v7);
        for change in [edit("alice", GROUP, 1, "e", "again"), react("alice", "+1", true)] {
            node.run(change).unwrap();
            let last = queue(&node.store, "bob", 0).pop().unwrap();
            assert_eq!(last.content == ItemContent::Expired, is_v7);
        }
    });
}

#[test]
fn joining_again_does_not_show_what_a_hidden_message_was_edited_to() {
    with_both_versions(|node, _| {
        let terms = Terms { hides_past: Some(true), ..Terms::default() };
        let payload = ConversationUpdate { terms, ..ConversationUpdate::default() };
        let (actor, conversation) = (Actor::Admin, conversation(GROUP));
        node.run(Command::Retired(Retired::Describe {
            actor,
            conversation,
            version: None,
            payload,
        }))
        .unwrap();
        node.run(leave("bob", GROUP)).unwrap();
        node.run(edit("alice", GROUP, 1, "e", "secret")).unwrap();
        node.run(add(by("alice"), GROUP, &["bob"])).unwrap();
        let shows = |who| format!("{:?}", queue(&node.store, who, 0)).contains("secret");
        assert_eq!((shows("bob"), shows("carol")), (false, true));
    });
}

#[test]
fn a_command_is_applied_only_while_its_preconditions_hold() {
    with_both_versions(|node, is_v7| {
        let contact = |who: &str, other: &str, on| {
            let payload = RelationUpdate { contact: Some(on), ..RelationUpdate::default() };
            Command::Relate { user: user(who), other: user(other), payload }
        };
        node.run(contact("bob", "carol", true)).unwrap();
        node.run(contact("carol", "bob", true)).unwrap();
        for (ground, invalidation) in [
            (Ground::Contact(user("carol")), contact("carol", "bob", false)),
            (Ground::Shared(user("carol"), conversation(GROUP)), leave("carol", GROUP)),
            (Ground::Writer(conversation(GROUP)), leave("bob", GROUP)),
        ] {
            let condition = Condition::Grounds { user: user("bob"), grounds: vec![ground] };
            let guarded = register("bob", "phone").only_if(condition);
            assert_eq!(guarded.required_version(), version::PERMISSIONS);
            assert_eq!(node.run(guarded.clone()).is_ok(), is_v7);
            node.run(invalidation).unwrap();
            let refusal =
                if is_v7 { Rejection::Changed } else { Rejection::NotYet(version::PERMISSIONS) };
            assert_eq!(node.run(guarded), Err(refusal));
        }
    });
}

#[test]
fn the_rejection_tells_which_of_two_conditions_failed() {
    let mut node = Node::new();
    let both = |version, grounds| {
        let second = Condition::Grounds { user: user("bob"), grounds };
        register("bob", "phone").only_if_both(Condition::Settings(version), second)
    };
    let (needed, contact) = (version::SECOND_CONDITIONS, || vec![Ground::Contact(user("carol"))]);
    node.run(activate_version(needed - 1)).unwrap();
    let current = node.store.settings_version().unwrap();
    assert_eq!(both(current, Vec::new()).required_version(), needed);
    assert_eq!(node.run(both(current, Vec::new())), Err(Rejection::NotYet(needed)));
    node.run(activate_version(needed)).unwrap();
    assert_eq!(node.run(both(current + 1, contact())), Err(Rejection::Changed));
    assert!(matches!(node.run(both(current, contact())), Err(Rejection::Forbidden(_))));
    node.run(both(current, Vec::new())).unwrap();
}

#[test]
fn a_deleted_users_command_that_is_still_under_way_does_not_act_as_the_names_next_user() {
    let mut node = Node::new();
    node.run(activate_version(version::PERMISSIONS)).unwrap();
    node.run(register("bob", "phone")).unwrap();
    let settings = Condition::Settings(node.store.settings_version().unwrap());
    node.run_at(
        50,
        Command::Retired(Retired::DeleteUser { user: user("bob"), keeps_messages: true }),
    )
    .unwrap();
    let deleted_ms = node.store.now_ms();
    crate::erasing::finish_deletions(&mut node);
    node.run(Command::RestoreUser { user: user("bob") }).unwrap();
    let token =
        |at_ms| Condition::Grounds { user: user("bob"), grounds: vec![Ground::IssuedAt(at_ms)] };
    for stale in [settings, token(deleted_ms)] {
        assert_eq!(node.run(register("bob", "phone").only_if(stale)), Err(Rejection::Changed));
    }
    node.run(register("bob", "phone").only_if(token(deleted_ms + 1))).unwrap();
}

#[test]
fn a_shared_conversation_is_found_among_many() {
    let mut node = Node::new();
    for n in 0..40 {
        for who in ["alice", "bob"] {
            node.run(group(who, &[], &n.to_string())).unwrap();
        }
    }
    let shared = |node: &Node| node.store.view(|view| view.shared(&user("alice"), &user("bob")));
    assert_eq!(shared(&node).unwrap(), None);
    node.run(add(by("alice"), "g-0-9", &["bob"])).unwrap();
    assert_eq!(shared(&node).unwrap(), Some(conversation("g-0-9")));
}

#[test]
fn a_late_logout_spares_a_new_registration_of_the_device() {
    let mut node = crate::due::node_at_version(roost_storage::version::CHECKED_REMOVALS);
    let grounds = vec![Ground::Registered(device("phone"), 1_000_000)];
    let logout = Command::RemoveDevice { user: user("bob"), device: device("phone") }
        .only_if(Condition::Grounds { user: user("bob"), grounds });
    for (at_ms, outcome) in [
        (1_000_000, Ok(roost_storage::command::Reply::Deleted)),
        (1_000_001, Err(Rejection::Changed)),
    ] {
        node.run_at(at_ms, register("bob", "phone")).unwrap();
        assert_eq!(node.run_at(at_ms, logout.clone()), outcome);
    }
}
