//! Tokenization and match positions.

use proptest::prelude::*;
use roost_search::limits::{INDEXED_WORD_BYTES, MAX_RANGES, MAX_TERMS};
use roost_search::{Query, QueryError, terms};

use crate::node::Node;

/// The highlighted parts of a text, if the query matches it.
fn highlighted<'a>(query: &str, text: &'a str) -> Option<Vec<&'a str>> {
    let ranges = Query::parse(query).unwrap().find(&[text])?.remove(0);
    Some(ranges.into_iter().map(|range| &text[range]).collect())
}

/// Saved indexes have these terms. If this fails, raise `FORMAT_VERSION`.
#[test]
fn the_terms_of_a_text_are_pinned() {
    for (text, expected) in [
        ("Hello, World! don't apt-get x86_64", "hello world don n-t t apt get x86 x 86 64"),
        ("ＣＡＦＥ café cafe\u{301} Straße Łódź ﬁn", "cafe cafe cafe strasse lodz fin"),
        ("ΟΔΌΣ οδός Ёлка Йод", "οδοσ οδοσ елка йод"),
        ("去北京，好", "去 去北 北 北京 京 好"),
        ("iPhone手机3号", "iphone 手 手机 机 3 号"),
        ("ﾗｰﾒﾝ ｶﾞ", "ら らー ー ーめ め めん ん んが が"),
        ("서울 \u{1112}\u{1161}\u{11ab}", "서 서울 울 울한 한"),
        ("C# c++11 a#b notepad++", "c# c++ 11 a a-b b notepad"),
        ("A202401 a1b2c3", "a202401 a 202401 2024 0240 2401 a1b2c3"),
        ("幫，裡，沢 أحمد علی ٤۵ שלום", "帮 里 泽 احمد علي 45 שלומ"),
        ("ภาษ", "ภ ภา า าษ ษ"),
        ("हिंदी مَرْحَبًا", "हिंदी مرحبا"),
        ("ok👍🏽👍 ❤\u{fe0f} 🇨🇳🇯🇵 👩\u{200d}💻", "ok 👍 👍 ❤ 🇨🇳 🇯🇵 👩\u{200d}💻"),
        ("two\u{200b}words ภา\u{200b}ษ", "two words ภ ภา า าษ ษ"),
        ("soft\u{ad}hyphen \0 ... ", "softhyphen"),
    ] {
        assert_eq!(terms(text).join(" "), expected, "{text}");
    }
}

/// A query, a text, and what is highlighted in it; nothing if it does not match.
const CASES: &[(&str, &str, &[&str])] = &[
    ("error grub", "GRUB gives an Error.", &["GRUB", "Error"]),
    ("error grub", "grub alone", &[]),
    ("rub", "grub", &[]),
    ("\"grub error\"", "a grub: error 17", &["grub: error"]),
    ("\"grub error\"", "error in grub", &[]),
    ("“grub error” 17", "17 grub error", &["17", "grub error"]),
    ("「grub error」", "error grub", &[]),
    ("instal*", "reinstall Installer instal", &["Installer", "instal"]),
    ("\"apt inst\"*", "apt install", &["apt install"]),
    ("apt-get", "sudo apt get", &["apt get"]),
    ("apt-get", "get apt", &[]),
    ("故宫", "去故宫博物院", &["故宫"]),
    ("故宫*", "去故宫博物院", &["故宫"]),
    ("宫", "去故宫", &["宫"]),
    ("故宫", "故，宫", &[]),
    ("北京大", "北京，京大", &[]),
    ("哈哈", "哈哈哈", &["哈哈哈"]),
    ("iphone手机", "我的iPhone手机壳", &["iPhone手机"]),
    ("ラーメン", "味噌ﾗｰﾒﾝ屋", &["ﾗｰﾒﾝ"]),
    ("서울", "서울에서", &["서울"]),
    ("ภาษา", "พูดภาษาไทย", &["ภาษา"]),
    ("cafe", "😀ＣＡＦÉ😀 cafe\u{301}", &["ＣＡＦÉ", "cafe\u{301}"]),
    ("👍", "ok👍🏽", &["👍🏽"]),
    ("👩", "👩\u{200d}💻", &[]),
    ("C#", "C, C++, Ｃ＃ or C#.", &["Ｃ＃", "C#"]),
    ("c++", "C, C# or 用C++写", &["C++"]),
    ("c#", "c\u{ad}#", &["c\u{ad}#"]),
    ("c", "C# or C++", &[]),
    ("wifi", "Wi-Fi, wi fi; wi, fi", &["Wi-Fi", "wi fi"]),
    ("wifi*", "Wi-Fi", &["Wi-Fi"]),
    ("log in now", "now: login", &["now", "login"]),
    ("apart", "a part", &[]),
    ("iphone", "我用iPhone15拍的", &["iPhone"]),
    ("5678", "13812345678 56789", &["5678"]),
    ("678", "13812345678", &[]),
    ("order12", "order123", &[]),
    ("15", "1.5", &[]),
    ("49.99", "4999 13849991234", &[]),
    ("192.168.1.11", "192.168.11.1", &[]),
    ("회의", "사회 의견", &[]),
    ("city", "cities citizen", &["cities"]),
    ("poet", "pot", &[]),
    ("连", "联", &[]),
    ("+442079460321", "020 7946 0321", &["020 7946 0321"]),
    ("ユーザ登録", "ユーザー登録した", &["ユーザー登録"]),
    ("インターフェース", "インタフェース", &["インタフェース"]),
    ("ビル", "ビール", &[]),
    ("打合せ", "打ち合わせ", &["打ち合"]),
    ("引っ越し", "引越しは来月", &["引越"]),
    ("取り", "取る", &[]),
    // Quotes allow no other forms, separators, parts or variants.
    ("\"parcel arrived\"", "parcels arrived", &[]),
    ("\"wifi\"", "Wi-Fi", &[]),
    ("\"iphone\"", "iPhone15", &[]),
    ("\"幫助\"", "帮助，幫助", &["幫助"]),
    ("\"주문번호\"", "주문 번호", &[]),
    // Other engines' query syntax is plain text here.
    ("cat OR dog", "cat", &[]),
    ("cat OR dog", "dog or cat", &["dog", "or", "cat"]),
    ("cat -dog", "cat dog", &["cat", "dog"]),
    ("\"cat dog", "dog cat", &["dog", "cat"]),
    ("sender:ann", "sender ann", &["sender ann"]),
    ("/c.t/", "cat", &[]),
    ("c*t", "cat", &[]),
    ("*cat (dog)^2 *", "cat dog 2", &["cat", "dog 2"]),
];

#[test]
fn queries_match_words_phrases_prefixes_and_substrings() {
    let mut node = Node::new(|_| {});
    node.send("ann", "bob", CASES.iter().map(|(_, text, _)| *text));
    node.settle();
    for (query, text, expected) in CASES {
        assert_eq!(highlighted(query, text).unwrap_or_default(), *expected, "{query} in {text}");
        assert_eq!(
            node.bodies(query).iter().any(|it| it == text),
            !expected.is_empty(),
            "{query} in {text}"
        );
    }
}

#[test]
fn terms_may_be_in_different_texts_but_a_phrase_may_not() {
    let find = |query| Query::parse(query).unwrap().find(&["the plan", "", "draft.pdf"]);
    let found = find("pdf plan").unwrap();
    assert_eq!(format!("{found:?}"), "[[4..8], [], [6..9]]");
    assert_eq!(find("\"plan draft\""), None);
}

#[test]
fn a_query_past_a_limit_is_refused() {
    let refusal = |text: &str| Query::parse(text).err();
    for empty in ["", " ", "*", "\"\"", "?!，。", "\u{200b}", "\u{301}"] {
        assert_eq!(refusal(empty), Some(QueryError::Empty), "{empty:?}");
    }
    for short in ["a*", "ok é*", "\"apt i\"*"] {
        assert_eq!(refusal(short), Some(QueryError::ShortPrefix), "{short}");
    }
    assert_eq!(refusal(&"a ".repeat(MAX_TERMS)), None);
    assert_eq!(refusal(&"a ".repeat(MAX_TERMS + 1)), Some(QueryError::TooManyTerms));
    assert_eq!(refusal(&"京".repeat(80)), None);
}

#[test]
fn a_long_word_is_indexed_by_its_beginning_and_matched_whole() {
    // The limit falls inside a character.
    let start = format!("x{}", "я".repeat(INDEXED_WORD_BYTES / 2));
    let (one, other) = (format!("{start}one"), format!("{start}other"));
    assert_eq!(terms(&one), terms(&other));
    let mut node = Node::new(|_| {});
    node.send("ann", "bob", [&one, &other]);
    node.settle();
    assert_eq!(node.bodies(&one), [one.as_str()]);
    assert_eq!(node.bodies(&format!("{start}ot*")), [other.as_str()]);
    assert_eq!(node.bodies(&format!("{start}*")).len(), 2);
    assert!(node.bodies(&start).is_empty());
}

#[test]
fn highlights_are_bounded_and_later_terms_still_count() {
    let text = format!("{} end", "go ".repeat(3 * MAX_RANGES));
    assert_eq!(highlighted("go end", &text).unwrap().len(), MAX_RANGES);
}

/// Characters that normalization joins, splits or drops, and those of queries.
const TRICKY: &str =
    "[a-cÉßİ1#*\" ，北京ｶﾞーﬁ㈱½ำภ้한👍🏽🇨\u{1112}\u{1161}\u{301}\u{200d}\u{fe0f}\u{20e3}\u{ad}]{0,12}";

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn highlights_are_ordered_and_end_at_characters(
        query in prop_oneof![TRICKY, ".{0,8}"],
        around in (TRICKY, ".{0,8}"),
    ) {
        let Ok(parsed) = Query::parse(&query) else { return Ok(()) };
        let text = format!("{} {query} {}", around.0, around.1);
        let found = parsed.find(&[&text]);
        prop_assert!(found.is_some(), "a query finds its own text");
        let ranges = found.unwrap().remove(0);
        prop_assert!(ranges.iter().all(|range| text.get(range.clone()).is_some_and(|it| !it.is_empty())));
        prop_assert!(ranges.windows(2).all(|pair| pair[0].end < pair[1].start));
    }
}
