//! A sound episode of a hub and a site, and the changes to it that break each promise.

use std::collections::{BTreeMap, BTreeSet};

use roost_checker::Stage;
use roost_checker::sites::{
    Act, Admission, Conversation, Ending, Episode, HUB, Holdings, Period, Shown, Span, Stay, Text,
    Write, check,
};

const SHIP: &str = "ship";

fn write(place: &str, id: &str, message: u64, act: Act, from_us: u64) -> Write {
    let user = if message == 1 || place == SHIP { "ann" } else { "cleo" }.to_owned();
    let span = Span { from_us, to_us: from_us + 1 };
    let (place, conversation) = (place.to_owned(), id.to_owned());
    Write { place, user, conversation, message, act, span, outcome: Stage::Ok }
}

fn shown(seq: u64, sender: &str, message: u64, version: u64) -> Shown {
    let (id, sender, text) = (format!("a.{message}"), sender.to_owned(), Text { message, version });
    Shown { seq, id, sender, text, reactions: BTreeSet::new(), thread: None }
}

fn period(place: &str, from_us: u64, to_us: u64) -> Period {
    Period { place: place.to_owned(), span: Span { from_us, to_us } }
}

/// Ann writes on the ship. While the link is cut, she edits that there and then at the hub, Cleo answers, and Bob is suspended.
fn sound() -> Episode {
    let stay = |(id, user): (&str, &str)| Stay {
        conversation: id.to_owned(),
        user: user.to_owned(),
        banned_us: None,
    };
    let crew = Conversation {
        members: ["ann", "cleo"].map(str::to_owned).into(),
        messages: vec![shown(1, "ann", 1, 7), shown(2, "cleo", 2, 0)],
    };
    let shore = Conversation {
        members: ["cleo".to_owned()].into(),
        messages: vec![shown(1, "cleo", 3, 0)],
    };
    let ship =
        Holdings { conversations: [("crew".to_owned(), crew)].into(), ..Holdings::default() };
    let mut hub = ship.clone();
    hub.conversations.insert("shore".to_owned(), shore);
    Episode {
        people: [(SHIP.to_owned(), vec!["ann".to_owned(), "bob".to_owned()])].into(),
        stays: [("crew", "ann"), ("crew", "cleo"), ("shore", "cleo")].map(stay).into(),
        writes: vec![
            write(SHIP, "crew", 1, Act::Send { follows: None }, 10),
            write(SHIP, "crew", 1, Act::Edit { version: 7 }, 30),
            write(HUB, "crew", 1, Act::Edit { version: 8 }, 40),
            write(HUB, "crew", 2, Act::Send { follows: Some(1) }, 50),
            write(HUB, "shore", 3, Act::Send { follows: None }, 60),
        ],
        outages: vec![period(SHIP, 20, 100)],
        endings: vec![Ending { user: "bob".to_owned(), at_us: 70 }],
        carried: [(SHIP.to_owned(), [Text { message: 2, version: 0 }].into())].into(),
        feed: [("crew", 1), ("crew", 2), ("shore", 1)].map(|(id, seq)| (id.to_owned(), seq)).into(),
        places: BTreeMap::from([(HUB.to_owned(), hub), (SHIP.to_owned(), ship)]),
        ..Episode::default()
    }
}

/// The promises that the sound episode breaks after a change.
fn broken(change: impl FnOnce(&mut Episode)) -> Vec<u8> {
    let mut episode = sound();
    change(&mut episode);
    Vec::from_iter(BTreeSet::from_iter(check(&episode).into_iter().map(|it| it.promise)))
}

fn at<'a>(episode: &'a mut Episode, place: &str) -> &'a mut Holdings {
    episode.places.get_mut(place).unwrap()
}

fn crew<'a>(episode: &'a mut Episode, place: &str) -> &'a mut Vec<Shown> {
    &mut at(episode, place).conversations.get_mut("crew").unwrap().messages
}

fn everywhere(episode: &mut Episode, change: fn(&mut Vec<Shown>)) {
    [HUB, SHIP].into_iter().for_each(|place| change(crew(episode, place)));
}

#[test]
fn a_sound_episode_breaks_nothing() {
    assert_eq!(check(&sound()), []);
}

#[test]
fn a_site_holds_exactly_its_peoples_conversations() {
    assert_eq!(broken(|it| at(it, SHIP).conversations.clear()), [2]);
    assert_eq!(broken(|it| *at(it, SHIP) = at(it, HUB).clone()), [7]);
}

#[test]
fn a_missing_message_needs_a_refusal_a_recall_or_a_restore_of_its_place() {
    let without = |excuse: fn(&mut Episode)| {
        broken(|it| {
            everywhere(it, |messages| drop(messages.remove(0)));
            excuse(it);
        })
    };
    assert_eq!(without(|_| {}), [3]);
    assert_eq!(without(|it| it.restores.push(period(HUB, 5, 15))), [3]);
    assert_eq!(without(|it| it.restores.push(period(SHIP, 12, 15))), [3]);
    assert!(without(|it| it.restores.push(period(SHIP, 5, 15))).is_empty());
    assert!(without(|it| at(it, SHIP).refused.extend([1])).is_empty());
    assert!(without(|it| it.writes.push(write(HUB, "crew", 1, Act::Recall, 80))).is_empty());
}

#[test]
fn the_hub_shows_nothing_twice_unsent_refused_or_recalled() {
    assert_eq!(broken(|it| crew(it, HUB).push(shown(2, "cleo", 2, 0))), [3]);
    assert_eq!(broken(|it| it.writes[3].outcome = Stage::Fail), [3]);
    assert_eq!(broken(|it| at(it, SHIP).refused.extend([1])), [3]);
    assert_eq!(broken(|it| it.writes.push(write(SHIP, "crew", 1, Act::Recall, 80))), [3]);
}

#[test]
fn the_last_change_to_reach_the_hub_wins() {
    let overwritten = |it: &mut Episode| everywhere(it, |messages| messages[0].text.version = 8);
    assert_eq!(broken(overwritten), [3]);
    let is_concurrent = |it: &mut Episode| {
        overwritten(it);
        it.outages.clear();
    };
    assert!(broken(is_concurrent).is_empty());
    let react = Act::React { reaction: "a".to_owned(), on: true };
    assert_eq!(broken(|it| it.writes.push(write(SHIP, "crew", 2, react, 200))), [3]);
}

#[test]
fn only_a_reaction_that_its_site_has_lost_outlasts_its_removal_there() {
    let removed = |restore: Period| {
        broken(|it| {
            for (on, from_us) in [(true, 200), (false, 300)] {
                let act = Act::React { reaction: "a".to_owned(), on };
                it.writes.push(write(SHIP, "crew", 2, act, from_us));
            }
            everywhere(it, |messages| messages[1].reactions.extend(["a".to_owned()]));
            it.restores.push(restore);
        })
    };
    assert!(removed(period(SHIP, 150, 250)).is_empty());
    assert_eq!(removed(period(SHIP, 210, 250)), [3]);
}

#[test]
fn copies_agree_apart_from_what_a_restored_hub_has_lost() {
    assert_eq!(broken(|it| crew(it, SHIP)[0].text.version = 0), [4]);
    assert_eq!(broken(|it| crew(it, SHIP)[1].thread = Some(1)), [4]);
    assert_eq!(broken(|it| crew(it, SHIP).truncate(1)), [4]);
    let lost = |place| {
        broken(|it| {
            crew(it, HUB).truncate(1);
            it.restores.push(period(place, 45, 55));
        })
    };
    assert!(lost(HUB).is_empty());
    assert_eq!(lost(SHIP), [3, 4]);
}

#[test]
fn no_answer_comes_before_its_question() {
    assert_eq!(broken(|it| crew(it, SHIP)[0].seq = 3), [5]);
}

#[test]
fn a_suspension_comes_before_the_backlog() {
    let admitted = |after| {
        let admission = Admission { site: SHIP.to_owned(), user: "bob".to_owned(), after };
        broken(|it| it.admissions.push(admission))
    };
    assert_eq!(admitted(Some(2)), [6]);
    assert_eq!(admitted(None), [6]);
    assert!(admitted(Some(1)).is_empty());
}

#[test]
fn a_link_carries_only_what_a_member_at_its_site_may_read() {
    let secret = Text { message: 3, version: 0 };
    assert_eq!(broken(|it| it.carried.get_mut(SHIP).unwrap().extend([secret])), [7]);
    assert_eq!(broken(|it| it.stays[0].banned_us = Some(45)), [7]);
    assert_eq!(
        Text::find_in(format!("<x{secret}<message 1").as_bytes()).collect::<Vec<_>>(),
        [secret]
    );
}

#[test]
fn the_feed_has_each_message_once_and_the_links_become_idle() {
    assert_eq!(broken(|it| it.feed.push(("crew".to_owned(), 1))), [8]);
    assert_eq!(broken(|it| it.feed.truncate(2)), [8]);
    assert_eq!(broken(|it| it.stall = Some("no reason".to_owned())), [8]);
}
