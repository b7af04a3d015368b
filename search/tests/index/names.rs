//! Name prefix matching, and that seeks skip no match.

use roost_generator::{Rng, seed_from_env};
use roost_search::NamePrefix;

#[test]
fn names_are_folded_like_messages() {
    for (typed, name, other) in [
        ("EMILE z", "Émile Zola", "emilia"),
        ("émile", "e\u{301}mile", "emil"),
        ("иван", "Иван", "Йван"),
        ("νικος", "Νίκος", "Νίκη"),
        ("lukasz", "Łukasz", "lucas"),
        ("oezlem", "Özlem", "ozlem"),
        ("müller", "mueller", "miller"),
        ("straus", "strauß", "straub"),
        ("张伟", "張 偉", "张三"),
        ("がく", "ｶﾞｸ", "カク"),
        ("이", "\u{110b}\u{1175}", "임"),
        ("احمد", "أَحْمَد", "محمد"),
        ("राम", "राम", "रीमा"),
        ("obrien", "o'brien", "brien"),
        ("jean luc", "jean-luc", "jean"),
        ("party", "🎉 party", "a party"),
        ("ann ", "ann smith", "anna"),
        ("c#", "c# users", "c++ users"),
        ("#", "#general", "general"),
    ] {
        let prefix = NamePrefix::new(typed);
        assert_eq!([name, other].map(|it| prefix.skip(it).is_none()), [true, false], "{typed}");
    }
}

#[test]
fn a_jump_goes_forward_and_passes_over_no_match() {
    let characters = Vec::from_iter(
        "aeosz1 -#\0ÉéÖßﬁＡ\u{301}Ии张張李かカｶﾞが한ि\u{94d}أ\u{64e}١ʼ½™㈱🎉".chars(),
    );
    let seed = seed_from_env(1);
    let mut rng = Rng::new(seed);
    let mut text = |max| String::from_iter((0..=rng.below(max)).map(|_| rng.pick(&characters)));
    let mut names: Vec<_> = (0..500).map(|_| text(4)).collect();
    names.sort();
    for _ in 0..80 {
        let typed = text(2);
        let (prefix, mut skipped_to) = (NamePrefix::new(&typed), String::new());
        for name in &names {
            let is_right = match prefix.skip(name) {
                None => *name >= skipped_to,
                Some(to) => {
                    skipped_to = skipped_to.max(to.clone());
                    to > *name && !name.starts_with(&typed)
                }
            };
            assert!(is_right, "{typed:?} at {name:?}, ROOST_TEST_SEED={seed}");
        }
    }
}
