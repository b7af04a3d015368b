//! A deterministic synthetic chat trace, in the format of `roost replay`.

use std::fmt::Write as _;

/// The simulated length of a day, in minutes.
pub(crate) const MINUTES: u64 = 12 * 60;

/// How large a trace is.
pub(crate) struct Shape {
    /// Days, one group each.
    pub(crate) days: u64,
    /// Messages of each day.
    pub(crate) messages_per_day: u64,
    /// Users in all; each day has about half of them.
    pub(crate) users: u64,
}

/// Generates a trace deterministically, with realistic message lengths, speakers and events.
pub(crate) fn generate(shape: &Shape) -> String {
    let mut rng = Xorshift(0x9E37_79B9_7F4A_7C15);
    let mut text = String::new();
    for day in 1..=shape.days {
        for number in 0..shape.messages_per_day {
            let minute = number * MINUTES / shape.messages_per_day;
            let clock = format!("{:02}:{:02}", minute / 60, minute % 60);
            let user = 1 + (day * 7 + rng.below(shape.users / 2)) % shape.users;
            let (kind, words) = match rng.below(12) {
                0 => ("join", String::new()),
                1 => ("part", String::new()),
                _ => ("say", words(&mut rng, number)),
            };
            let line = format!("2004-11-{day:02}\t{clock}\t{kind}\tu{user:05}\t{words}");
            writeln!(text, "{line}").expect("a string takes all");
        }
    }
    text
}

/// How many messages a trace has.
pub(crate) fn messages(text: &str) -> u64 {
    text.lines().filter(|line| line.split('\t').nth(2) == Some("say")).count() as u64
}

fn words(rng: &mut Xorshift, number: u64) -> String {
    const WORDS: [&str; 8] =
        ["ok", "how many", "grüße", "🙂", "\"quoted\"", "a\\b", "try it", "..."];
    // Repeat some texts: equal bodies must still be distinct messages.
    if rng.below(20) == 0 {
        return "+1".to_owned();
    }
    let count = 1 + rng.below(12);
    let picked = (0..count).map(|_| WORDS[rng.below(WORDS.len() as u64) as usize]);
    format!("{number} {}", picked.collect::<Vec<_>>().join(" "))
}

/// A xorshift random number generator.
struct Xorshift(u64);

impl Xorshift {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % bound
    }
}
