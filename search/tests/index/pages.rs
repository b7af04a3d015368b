//! The bounds of a page's work, and of the changes that wait for the indexer.

use roost_search::limits::{MAX_CANDIDATES, MAX_PENDING_RANGES, MAX_PREFIX_WORDS};
use roost_search::{FindError, QueryError, State};
use roost_storage::command::Effect;

use crate::node::{Node, user};

#[test]
fn a_page_ends_after_its_candidates_and_others_messages_do_not_count() {
    let mut node = Node::new(|_| {});
    node.say("ann", "bob", ["one two"]);
    node.say("ann", "cat", ["one two"]);
    (0..=MAX_CANDIDATES / 500).for_each(|_| node.say("ann", "cat", ["two one"; 500]));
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
fn a_reader_with_thousands_of_conversations_finds_only_its_own() {
    let mut node = Node::new(|_| {});
    (0..2_010).for_each(|n| node.say("desk", &format!("u{n}"), [format!("order {}", n % 1_000)]));
    node.say("ann", "bob", ["order 7"]);
    node.settle();
    let mut request = node.request("order 7");
    request.reader = Some(user("desk"));
    let senders: Vec<_> = node.all(request).into_iter().map(|hit| hit.message.sender).collect();
    assert_eq!(senders, vec![user("desk"); 3]);
}

#[test]
fn a_prefix_of_too_many_words_is_refused_however_the_segments_divide_them() {
    let mut node = Node::new(|_| {});
    for half in [0..MAX_PREFIX_WORDS / 2, 0..MAX_PREFIX_WORDS] {
        node.say("ann", "bob", half.map(|n| format!("id{n}")));
        node.settle();
    }
    assert!(!node.page(&node.request("id*")).unwrap().0.is_empty());
    node.say("ann", "bob", ["idle"]);
    node.settle();
    let refusal = node.page(&node.request("id*")).unwrap_err();
    assert!(matches!(refusal, FindError::Query(QueryError::CommonPrefix)), "{refusal}");
    assert_eq!(node.bodies("idl*"), ["idle"]);
}

#[test]
fn only_words_that_the_reader_can_see_count_against_a_prefix() {
    let mut node = Node::new(|_| {});
    let words = |count| (0..count).map(|n| format!("id{n}")).collect::<Vec<_>>().join(" ");
    let hits = |node: &Node, reader, text| {
        let mut request = node.request(text);
        request.reader = Some(user(reader));
        match node.page(&request) {
            Err(FindError::Query(QueryError::CommonPrefix)) => None,
            page => Some(page.unwrap().0.len()),
        }
    };
    node.say("ann", "bob", [words(MAX_PREFIX_WORDS)]);
    node.say("cat", "dan", [words(3 * MAX_PREFIX_WORDS)]);
    node.say("cat", "eve", ["idle talk", "talk", "idiom"]);
    node.settle();
    let found = ["ann", "dan", "eve", "nobody"].map(|reader| hits(&node, reader, "id*"));
    assert_eq!(found, [Some(1), None, Some(2), Some(0)]);
    assert_eq!(hits(&node, "eve", "id* talk"), Some(1));

    node.say("bob", "ann", ["idea"]);
    node.settle();
    assert_eq!(hits(&node, "ann", "id*"), None);
    node.recall("bob", "ann", 2);
    assert_eq!(hits(&node, "ann", "id*"), Some(1), "the index still has the word");
}

#[test]
fn after_too_many_changes_all_messages_are_compared() {
    let mut node = Node::new(|_| {});
    node.say("ann", "bob", ["old"]);
    node.settle();
    let changed = |n| {
        let conversation = format!("g-0-{n}").parse().unwrap();
        Effect::MessagesChanged { conversation, first: 1, last: 1, removes: false }
    };
    node.index.applied(1, &(0..=MAX_PENDING_RANGES).map(changed).collect::<Vec<_>>());
    // These no longer fit.
    node.say("ann", "bob", ["new"]);
    node.recall("ann", "bob", 1);
    node.indexer().step().unwrap();
    assert_eq!((node.index.status().state, node.is_complete()), (State::Building, false));
    node.settle();
    assert_eq!((node.bodies("new").len(), node.index.status().messages), (1, 1));
    assert!(node.is_complete());
}
