//! Realistic queries find their messages, and the index yields every match as a candidate.

use roost_generator::{Rng, seed_from_env};
use roost_search::Query;

use crate::node::Node;

/// A message and a query on each line. A language model wrote them, and judged that a user would expect each hit.
const PAIRS: &str = include_str!("everyday.txt");

#[test]
fn nine_of_ten_everyday_queries_find_their_message() {
    let pairs: Vec<_> = PAIRS.lines().map(|line| line.split_once(" | ").unwrap()).collect();
    let mut node = Node::new(|_| {});
    node.send("ann", "bob", pairs.iter().map(|(text, _)| *text));
    node.settle();
    let missed = pairs
        .iter()
        .filter(|(text, query)| !node.bodies(query).iter().take(5).any(|it| it == text));
    let missed: Vec<_> = missed.map(|(_, query)| *query).collect();
    assert_eq!(
        missed,
        ["ebooks", "pay electrician", "child pool", "resturant", "fatura", "كتاب", "软件"]
    );
    assert!(10 * missed.len() <= pairs.len());
}

/// Texts are made of these, so that they often differ only in separators, endings and variants.
const PIECES: &str = "wi fi c s box es ing ö oe 1 15 299 0415 ٤٥ 发 髮 り リ ー 번 호 ال كتاب ة билет ы क़ ½ ㈱ 👍 internationalisationalist";
const SEPARATORS: [&str; 14] =
    ["", "", "", "", "", " ", " ", "-", ".", ") ", "・", "#", "++", "\u{200b}"];

#[test]
fn the_index_finds_what_matching_every_message_finds() {
    let (seed, pieces) = (seed_from_env(1), Vec::from_iter(PIECES.split(' ')));
    let mut rng = Rng::new(seed);
    let (mut texts, mut queries) = (Vec::new(), Vec::new());
    for _ in 0..150 {
        let drawn: Vec<_> = (0..5).map(|_| rng.pick(&pieces)).collect();
        let part = rng.pick(&[&drawn[..], &drawn[..3], &drawn[1..3], &drawn[2..], &drawn[2..3]]);
        let mut write = |pieces: &[&str]| {
            String::from_iter(pieces.iter().flat_map(|it| [rng.pick(&SEPARATORS), it]))
        };
        texts.extend([write(&drawn), write(&drawn)]);
        let query = write(part);
        queries.push(rng.pick(&["_", "_", "_", "_*", "\"_\""]).replace('_', &query));
    }
    let mut node = Node::new(|_| {});
    node.send("ann", "bob", &texts);
    node.settle();
    let mut hits = 0;
    for query in &queries {
        let Ok(parsed) = Query::parse(query) else { continue };
        let matches = |text: &&String| {
            let found = parsed.find(&[text]);
            assert!(found.iter().flatten().flatten().all(|it| text.get(it.clone()).is_some()));
            found.is_some()
        };
        let expected: Vec<_> = texts.iter().rev().filter(matches).cloned().collect();
        assert_eq!(node.bodies(query), expected, "{query}, ROOST_TEST_SEED={seed}");
        hits += expected.len();
    }
    assert!(hits > queries.len(), "{hits}");
}
