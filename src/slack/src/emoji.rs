//! Slack's names of emoji.

use std::collections::HashMap;
use std::sync::LazyLock;

use emojis::SkinTone;

/// Slack's emoji shortcodes. The `emojis` crate has GitHub's, some of which mean a different emoji.
static EMOJI: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
    let lines = include_str!("emoji.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.rsplit_once(' '));
    lines
        .flat_map(|(names, emoji)| names.split(' ').map(move |name| (name, emoji)))
        .chain([("simple_smile", "🙂")])
        .collect()
});

/// The emoji at the start of a text such as `+1::skin-tone-2: yes`, and the rest.
pub(crate) fn emoji(text: &str) -> Option<(&'static str, &str)> {
    let (name, rest) = text.split_once(':')?;
    let emoji =
        EMOJI.get(name).copied().or_else(|| Some(emojis::get_by_shortcode(name)?.as_str()))?;
    let toned = || {
        let (number, rest) = rest.strip_prefix(":skin-tone-")?.split_once(':')?;
        let tones = [
            SkinTone::Light,
            SkinTone::MediumLight,
            SkinTone::Medium,
            SkinTone::MediumDark,
            SkinTone::Dark,
        ];
        let tone = tones.get(number.parse::<usize>().ok()?.checked_sub(2)?)?;
        Some((emojis::get(emoji)?.with_skin_tone(*tone)?.as_str(), rest))
    };
    toned().or(Some((emoji, rest)))
}

/// A reaction's emoji, or `:name:` for a workspace's own.
pub fn reaction(name: &str) -> String {
    emoji(&format!("{name}:")).map_or_else(|| format!(":{name}:"), |(emoji, _)| emoji.to_owned())
}
