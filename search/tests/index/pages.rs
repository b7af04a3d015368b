//! Tests the limits on the work per result page, and on the indexer's backlog.

use roost_search::State;
use roost_search::limits::{MAX_CANDIDATES, MAX_PENDING_RANGES};
use roost_storage::command::Effect;

use crate::node::{Node, between, user};

#[test]
fn a_page_ends_after_its_candidates_and_others_messages_do_not_count() {
    let mut node = Node::new(|_| {});
    node.send("ann", "bob", ["one two"]);
    node.send("ann", "cat", ["one two"]);
    (0..=MAX_CANDIDATES / 500).for_each(|_| node.send("ann", "cat", ["two one"; 500]));
    node.settle();
    let request = |reader| {
        let mut request = node.request("\"one two\"");
        request.reader = Some(user(reader));
        request
    };
    let (hits, next) = node.page(&request("cat")).unwrap();
    assert!(hits.is_empty() && next.is_some());
    assert_eq!(node.all(request("cat")).len(), 1);
    let (hits, next) = node.page(&request("bob")).unwrap();
    assert_eq!((hits.len(), next), (1, None));
}

#[test]
fn a_short_word_is_not_looked_for_wherever_its_letters_stand_alone() {
    let mut node = Node::new(|_| {});
    node.send("ann", "bob", ["Tom"]);
    (0..=MAX_CANDIDATES / 500).for_each(|_| node.send("ann", "bob", ["I'm off to bed"; 500]));
    node.settle();
    let (hits, next) = node.page(&node.request("tom")).unwrap();
    assert_eq!((hits.len(), next), (1, None));
}

#[test]
fn a_reader_with_thousands_of_conversations_finds_only_its_own() {
    let mut node = Node::new(|_| {});
    (0..2_010).for_each(|n| node.send("desk", &format!("u{n}"), [format!("order {}", n % 1_000)]));
    node.send("ann", "bob", ["order 7"]);
    node.settle();
    let mut request = node.request("order 7");
    request.reader = Some(user("desk"));
    let senders: Vec<_> = node.all(request).into_iter().map(|hit| hit.message.sender).collect();
    assert_eq!(senders, vec![user("desk"); 3]);
}

#[test]
fn a_prefix_may_match_any_number_of_words() {
    let mut node = Node::new(|_| {});
    node.send("cat", "bob", ["refund id77777"]);
    (0..3).for_each(|part| node.send("ann", "bob", (0..400).map(|n| format!("id{part}x{n}"))));
    node.settle();
    let mut narrow = ["refund id*", "id*", "id*", "id*"].map(|text| node.request(text));
    narrow[1].sender = Some(user("cat"));
    narrow[2].conversation = Some(between("cat", "bob"));
    narrow[3].reader = Some(user("cat"));
    assert_eq!(narrow.map(|request| node.all(request).len()), [1; 4]);
    let mut wide = node.request("id*");
    (wide.reader, wide.limit) = (Some(user("bob")), 500);
    assert_eq!(node.all(wide).len(), 1_201);
}

#[test]
fn expired_and_recalled_messages_neither_end_a_page_nor_become_its_cursor() {
    let mut node = Node::new(|_| {});
    node.send("ann", "bob", ["kept tulip"]);
    node.send_with_ttl(Some(1_000), "ann", "bob", ["the password is tulip"]);
    (0..MAX_CANDIDATES / 500)
        .for_each(|_| node.send_with_ttl(Some(1_000), "bob", "cat", ["rose tulip"; 500]));
    node.send("ann", "dan", ["daisy"; MAX_CANDIDATES / 2]);
    node.send("ann", "dan", ["daisy"; MAX_CANDIDATES / 2]);
    node.send("ann", "dan", ["daisy"]);
    node.settle();
    // The index is not notified of these yet.
    (1..=MAX_CANDIDATES as u64 + 1).for_each(|seq| node.recall("ann", "dan", seq));
    node.now_ms += 1_000;
    for (reader, text, expected) in
        [("bob", "rose", 0), ("bob", "tulip", 1), ("bob", "tu*", 1), ("dan", "daisy", 0)]
    {
        let mut request = node.request(text);
        request.reader = Some(user(reader));
        let (hits, next) = node.page(&request).unwrap();
        assert_eq!((hits.len(), next), (expected, None), "{text}");
    }
}

#[test]
fn after_too_many_changes_all_messages_are_compared() {
    let mut node = Node::new(|_| {});
    node.send("ann", "bob", ["old"]);
    node.settle();
    let changed = |n| {
        let conversation = format!("g-0-{n}").parse().unwrap();
        Effect::MessagesChanged { conversation, first: 1, last: 1, removes: false }
    };
    node.index.applied(1, &(0..=MAX_PENDING_RANGES).map(changed).collect::<Vec<_>>());
    // These no longer fit.
    node.send("ann", "bob", ["new"]);
    node.recall("ann", "bob", 1);
    node.indexer().step().unwrap();
    assert_eq!((node.index.status().state, node.is_complete()), (State::Building, false));
    node.settle();
    assert_eq!((node.bodies("new").len(), node.index.status().messages), (1, 1));
    assert!(node.is_complete());
}
