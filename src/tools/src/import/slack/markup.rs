//! Converts Slack's escapes, links, mentions and emoji names to plain text. Formatting such as
//! `*bold*` is kept.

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

/// Converts markup to plain text, and appends the mentioned users to `mentions`.
pub(super) fn plain(
    mut text: &str,
    names: &HashMap<String, String>,
    mentions: &mut Vec<String>,
) -> String {
    let mut out = String::new();
    while let Some((before, rest)) = text.split_once('<')
        && let Some((inside, rest)) = rest.split_once('>')
    {
        push_with_emoji(&mut out, before);
        let (target, label) = inside.split_once('|').unwrap_or((inside, ""));
        let labelled = |otherwise| if label.is_empty() { otherwise } else { label };
        out += &match target.split_at_checked(1) {
            Some((sign @ ("@" | "#"), id)) => {
                if sign == "@" && !id.is_empty() && !mentions.iter().any(|known| known == id) {
                    mentions.push(id.to_owned());
                }
                format!("{sign}{}", names.get(id).map_or(labelled(id), String::as_str))
            }
            Some(("!", all @ ("here" | "channel" | "everyone"))) => format!("@{all}"),
            Some(("!", other)) => labelled(other).to_owned(),
            _ if target.strip_prefix("mailto:") == Some(label) => label.to_owned(),
            _ if target.ends_with(label) => target.to_owned(),
            _ => format!("{label} ({target})"),
        };
        text = rest;
    }
    push_with_emoji(&mut out, text);
    out.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")
}

/// Appends `text`, expanding emoji shortcodes except in code or inside words such as `10:100:20`.
fn push_with_emoji(out: &mut String, mut text: &str) {
    while let Some((before, rest)) = text.split_once(':') {
        *out += before;
        let found = emoji(rest).filter(|_| {
            !out.ends_with(|it: char| it.is_ascii_alphanumeric())
                && out.matches('`').count().is_multiple_of(2)
        });
        let (shown, rest) = found.unwrap_or((":", rest));
        *out += shown;
        text = rest;
    }
    *out += text;
}

/// The emoji at the start of a text such as `+1::skin-tone-2: yes`, and the rest.
fn emoji(text: &str) -> Option<(&'static str, &str)> {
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
pub(super) fn reaction(name: &str) -> String {
    emoji(&format!("{name}:")).map_or_else(|| format!(":{name}:"), |(emoji, _)| emoji.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_reads_as_slack_shows_it() {
        let (names, mut mentions) = ([("U1".into(), "Ann".into())].into(), Vec::new());
        for (text, expected) in [
            ("<@U1> <@U2|bob> <@U1|old> <#C1|lunch> <!here>", "@Ann @bob @Ann #lunch @here"),
            ("<http://a.example?x&amp;y|see> <mailto:a@b|a@b>", "see (http://a.example?x&y) a@b"),
            ("&lt;b&gt; &amp;lt; <好> 1 < 2", "<b> &lt; 好 1 < 2"),
            (":+1::skin-tone-2::tada: :ours: 1:100:2 `:tada:`", "👍🏻🎉 :ours: 1:100:2 `:tada:`"),
            (
                ":thinking_face: :flag-ca: :man-shrugging::skin-tone-3: :satellite:",
                "🤔 🇨🇦 🤷🏼\u{200d}♂\u{fe0f} 🛰\u{fe0f}",
            ),
        ] {
            assert_eq!(plain(text, &names, &mut mentions), expected);
        }
        assert_eq!(mentions, ["U1", "U2"]);
    }
}
