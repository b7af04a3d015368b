//! Converts Slack's markup (<https://docs.slack.dev/messaging/formatting-message-text>) to plain text and to CommonMark, in one pass.
//!
//! What Slack shows as it is, is escaped in the CommonMark, in which a line break is meant as one.

use std::collections::{HashMap, HashSet};

use crate::emoji::emoji;

/// Slack's signs of emphasis, with CommonMark's.
const EMPHASES: [(&str, &str); 4] = [("**", "**"), ("*", "**"), ("_", "_"), ("~", "~~")];
const ENTITIES: [(&str, &str); 3] = [("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
const FENCE: &str = "```";

/// What a line is part of.
#[derive(Clone, Copy, Default, PartialEq)]
enum Block {
    #[default]
    Paragraph,
    Quote,
    /// With the last number of a numbered item.
    List(u32),
}

pub(crate) struct Converted<'a> {
    pub(crate) plain: String,
    pub(crate) markdown: String,
    /// Whether the plain text lacks something that the CommonMark shows.
    pub(crate) is_formatted: bool,
    pub(crate) mentions: Vec<String>,
    pub(crate) mentions_all: bool,
    names: &'a HashMap<String, String>,
    block: Block,
}

impl<'a> Converted<'a> {
    pub(crate) fn new(mut text: &str, names: &'a HashMap<String, String>) -> Self {
        let (plain, markdown, is_formatted, mentions, mentions_all, block) = Default::default();
        let mut this = Self { plain, markdown, is_formatted, mentions, mentions_all, names, block };
        while let Some((before, rest)) = text.split_once(FENCE)
            && let Some((code, rest)) = rest.split_once(FENCE)
        {
            this.lines(before);
            this.fenced(code);
            text = rest.strip_prefix('\n').inspect(|_| this.plain.push('\n')).unwrap_or(rest);
        }
        this.lines(text);
        this.markdown.truncate(this.markdown.trim_end_matches('\n').len());
        let mut seen = HashSet::new();
        this.mentions.retain(|id| seen.insert(id.clone()));
        this
    }

    fn fenced(&mut self, code: &str) {
        let code = self.verbatim(code);
        self.plain.extend([FENCE, &code, FENCE]);
        if !self.markdown.is_empty() && !self.markdown.ends_with('\n') {
            self.markdown.push('\n');
        }
        self.markdown.extend([FENCE, "\n", code.trim_matches('\n'), "\n", FENCE, "\n"]);
        (self.is_formatted, self.block) = (true, Block::Paragraph);
    }

    fn lines(&mut self, text: &str) {
        let mut is_quoted = false;
        for whole in text.split_inclusive('\n') {
            let line = whole.trim_end_matches(['\r', '\n']);
            let strip = |signs: [&str; 2]| signs.iter().find_map(|sign| line.strip_prefix(sign));
            // Three signs quote all that follows.
            let all = strip(["&gt;&gt;&gt;", ">>>"]);
            is_quoted |= all.is_some();
            let (block, sign, rest) =
                match all.or_else(|| strip(["&gt;", ">"])).or(is_quoted.then_some(line)) {
                    Some(rest) => (Block::Quote, "> ".to_owned(), rest.trim_start()),
                    None => self.item(line).unwrap_or((Block::Paragraph, String::new(), line)),
                };
            // Without an empty line, this one would continue the quote or the item.
            let continues = std::mem::discriminant(&block) == std::mem::discriminant(&self.block);
            if !continues && self.block != Block::Paragraph && !line.is_empty() {
                self.markdown.push('\n');
            }
            self.is_formatted |= !matches!(block, Block::Paragraph | Block::List(1));
            self.block = block;
            self.plain += &unescaped(&line[..line.len() - rest.len()]);
            let inline = self.inline(rest);
            self.markdown.extend([sign, without_block_sign(&inline)]);
            self.plain += &whole[line.len()..];
            self.markdown += if whole.ends_with('\n') { "\n" } else { "" };
        }
    }

    /// Splits a list's item into CommonMark's sign and the rest. Numbers out of order are text, since a list would change them.
    fn item<'t>(&self, line: &'t str) -> Option<(Block, String, &'t str)> {
        let (sign, rest) = line.trim_start_matches(' ').split_once(' ')?;
        let last = if let Block::List(last) = self.block { Some(last) } else { None };
        let indent =
            if last.is_some() { &line[..line.len() - sign.len() - 1 - rest.len()] } else { "" };
        if matches!(sign.trim_end_matches('\u{fe0e}'), "•" | "◦" | "▪") {
            let number = last.filter(|_| !indent.is_empty()).unwrap_or(0);
            return Some((Block::List(number), format!("{indent}- "), rest));
        }
        let number = last.unwrap_or(0) + 1;
        (indent.is_empty() && sign == format!("{number}."))
            .then(|| (Block::List(number), format!("{sign} "), rest))
    }

    /// Appends a line's plain text, and returns its CommonMark.
    fn inline(&mut self, mut text: &str) -> String {
        // The CommonMark so far, the text that follows it, and the parts that may turn out to open an emphasis.
        let (mut parts, mut run, mut open) =
            (Vec::new(), String::new(), Vec::<(&str, usize)>::new());
        let mut previous = ' ';
        while let Some(first) = text.chars().next() {
            let mut rest = &text[first.len_utf8()..];
            if first == '`'
                && let Some((code, after)) =
                    rest.split_once('`').filter(|(code, _)| !code.trim().is_empty())
            {
                let code = format!("`{}`", self.verbatim(code));
                self.plain += &code;
                parts.extend([escaped(&std::mem::take(&mut run)), code]);
                (self.is_formatted, rest) = (true, after);
            } else if let Some((inside, after)) = bracketed(text) {
                let (plain, markdown) = self.reference(inside);
                self.plain += &plain;
                let before = escaped(&std::mem::take(&mut run));
                // Before a link, `!` would make it a picture.
                let before = before
                    .strip_suffix('!')
                    .map_or_else(|| before.clone(), |it| format!("{it}\\!"));
                parts.extend([before, markdown]);
                rest = after;
            } else if let Some((sign, common)) =
                EMPHASES.into_iter().find(|(sign, _)| text.starts_with(sign))
            {
                rest = &text[sign.len()..];
                self.plain += sign;
                let next = rest.chars().next().unwrap_or(' ');
                let hugs = |inner: char, outer: char| {
                    !inner.is_whitespace()
                        && inner != first
                        && outer != first
                        && !outer.is_alphanumeric()
                };
                let opener = open.iter().position(|(known, _)| *known == sign);
                if let Some(opener) = opener.filter(|_| hugs(previous, next)) {
                    parts[open[opener].1] = common.to_owned();
                    open.truncate(opener);
                    parts.extend([escaped(&std::mem::take(&mut run)), common.to_owned()]);
                    self.is_formatted = true;
                } else if hugs(next, previous) {
                    open.retain(|(known, _)| *known != sign);
                    parts.extend([escaped(&std::mem::take(&mut run)), escaped(sign)]);
                    open.push((sign, parts.len() - 1));
                } else {
                    run += sign;
                }
            } else {
                // A shortcode inside a word, as in `10:100:20`, is none.
                let shortcode = (first == ':' && !previous.is_ascii_alphanumeric())
                    .then(|| emoji(rest))
                    .flatten();
                let entity = ENTITIES
                    .iter()
                    .find_map(|(name, sign)| Some((*sign, text.strip_prefix(name)?)));
                let shown;
                (shown, rest) = shortcode.or(entity).unwrap_or((&text[..first.len_utf8()], rest));
                self.plain += shown;
                run += shown;
            }
            previous = text[..text.len() - rest.len()].chars().next_back().unwrap_or(first);
            text = rest;
        }
        parts.concat() + &escaped(&run)
    }

    /// A mention or a link, as plain text and as CommonMark.
    fn reference(&mut self, inside: &str) -> (String, String) {
        let (target, label) = inside.split_once('|').unwrap_or((inside, ""));
        let (target, label) = (unescaped(target), unescaped(label));
        let plain = self.shown(&target, &label);
        if let Some(id) = target.strip_prefix('@') {
            self.mentions.push(id.to_owned());
        }
        self.mentions_all |= is_everybody(&target);
        let is_link = !target.starts_with(['@', '#', '!']);
        let markdown = match is_link {
            false => escaped(&plain),
            true if plain == target && !target.contains(['<', '>']) => format!("<{target}>"),
            true => link(if label.is_empty() { &target } else { &label }, &target),
        };
        self.is_formatted |= is_link && plain != target && plain != label;
        (plain, markdown)
    }

    fn shown(&self, target: &str, label: &str) -> String {
        let labelled = |otherwise| if label.is_empty() { otherwise } else { label };
        match target.split_at_checked(1) {
            Some((sign @ ("@" | "#"), id)) => {
                format!("{sign}{}", self.names.get(id).map_or(labelled(id), String::as_str))
            }
            Some(("!", all)) if is_everybody(target) => format!("@{all}"),
            Some(("!", other)) => labelled(other).to_owned(),
            _ if target.strip_prefix("mailto:") == Some(label) => label.to_owned(),
            _ if target.ends_with(label) => target.to_owned(),
            _ => format!("{label} ({target})"),
        }
    }

    /// Code as it was typed. Slack marks addresses in it too.
    fn verbatim(&self, mut code: &str) -> String {
        let mut out = String::new();
        while let Some(start) = code.find('<') {
            out += &code[..start];
            code = &code[start..];
            let (shown, rest) = match bracketed(code)
                .map(|(inside, rest)| (inside.split_once('|').unwrap_or((inside, "")), rest))
            {
                Some(((target, label), rest)) if !label.is_empty() && target.ends_with(label) => {
                    (label.to_owned(), rest)
                }
                Some(((target, label), rest)) => (self.shown(target, label), rest),
                None => ("<".to_owned(), &code[1..]),
            };
            out += &shown;
            code = rest;
        }
        unescaped(&(out + code))
    }
}

fn is_everybody(target: &str) -> bool {
    matches!(target, "!here" | "!channel" | "!everyone")
}

/// The inside of a mention or link at the start of `text`, and the rest. Other brackets, as in `<nil>`, are text.
fn bracketed(text: &str) -> Option<(&str, &str)> {
    let text = text.strip_prefix('<')?;
    let (inside, rest) = text.split_at(text.find(['<', '>', '\n'])?);
    let target = inside.split('|').next()?;
    let has_scheme = target.split_once(':').is_some_and(|(scheme, _)| {
        scheme.len() > 1
            && scheme.chars().all(|it| it.is_ascii_alphanumeric() || "+.-".contains(it))
    });
    let is_reference = target.len() > 1 && (has_scheme || target.starts_with(['@', '#', '!']));
    let rest = rest.strip_prefix('>')?;
    (is_reference && !target.contains(char::is_whitespace)).then_some((inside, rest))
}

fn unescaped(text: &str) -> String {
    ENTITIES.iter().fold(text.to_owned(), |text, (name, sign)| text.replace(name, sign))
}

/// Text that CommonMark shows as it is, inside a line.
pub(crate) fn escaped(text: &str) -> String {
    let (mut out, mut previous, mut chars) = (String::new(), ' ', text.chars().peekable());
    while let Some(one) = chars.next() {
        let next = chars.peek().copied().unwrap_or(' ');
        let is_sign = match one {
            '_' => !previous.is_alphanumeric() || !next.is_alphanumeric(),
            '&' => next.is_ascii_alphabetic() || next == '#',
            _ => "\\*~`[]<".contains(one),
        };
        out.extend(is_sign.then_some('\\').into_iter().chain([one]));
        previous = one;
    }
    out
}

pub(crate) fn link(label: &str, target: &str) -> String {
    let encoded = [("(", "%28"), (")", "%29"), (" ", "%20"), ("<", "%3C"), ("\\", "%5C")];
    let target =
        encoded.iter().fold(target.to_owned(), |text, (sign, code)| text.replace(sign, code));
    format!("[{}]({target})", escaped(label))
}

/// Keeps the start of a line from being read as a heading, a rule, a list, a quote or indented code.
fn without_block_sign(line: &str) -> String {
    let rest = line.trim_start_matches([' ', '\t']);
    let after_digits = rest.trim_start_matches(|it: char| it.is_ascii_digit());
    let digits = &rest[..rest.len() - after_digits.len()];
    let is_sign = match digits.is_empty() {
        true => rest.starts_with(['#', '>', '-', '+', '=', '|']),
        false => after_digits
            .strip_prefix(['.', ')'])
            .is_some_and(|it| it.is_empty() || it.starts_with([' ', '\t'])),
    };
    let indent = if rest.is_empty() { 0 } else { line.len() - rest.len() };
    ["\u{a0}".repeat(indent).as_str(), digits, if is_sign { "\\" } else { "" }, after_digits]
        .concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_reads_as_slack_shows_it() {
        let names = [("U1".into(), "Ann".into())].into();
        for (text, expected) in [
            ("<@U1> <@U2|bob> <@U1|old> <#C1|lunch> <!here>", "@Ann @bob @Ann #lunch @here"),
            ("<http://a.example?x&amp;y|see> <mailto:a@b|a@b>", "see (http://a.example?x&y) a@b"),
            ("&lt;b&gt; &amp;lt; <nil> 1 < 2", "<b> &lt; <nil> 1 < 2"),
            (":+1::skin-tone-2::tada: :ours: 1:100:2 `:tada:`", "👍🏻🎉 :ours: 1:100:2 `:tada:`"),
            (
                ":thinking_face: :flag-ca: :man-shrugging::skin-tone-3: :satellite:",
                "🤔 🇨🇦 🤷🏼\u{200d}♂\u{fe0f} 🛰\u{fe0f}",
            ),
            ("&gt; a\n```b```\n• c", "> a\n```b```\n• c"),
        ] {
            assert_eq!(Converted::new(text, &names).plain, expected);
        }
        let converted = Converted::new("<@U1> <@U2|bob> <@U1> `<@U3> <!here>`", &names);
        assert_eq!(
            (converted.mentions, converted.mentions_all),
            (vec!["U1".into(), "U2".into()], false)
        );
        assert!(Converted::new("<!channel> hi", &names).mentions_all);
    }

    #[test]
    fn formatting_becomes_commonmark_and_all_else_is_escaped() {
        let names = [("U1".into(), "a*b*".into())].into();
        for (text, expected) in [
            ("*b* _i_ ~s~ *_both_* **md**", "**b** _i_ ~~s~~ **_both_** **md**"),
            (
                "*x* 2*3*4 snake_case_name __init__ [a](b) &lt;i&gt; <@U1>",
                r"**x** 2\*3\*4 snake_case_name \_\_init\_\_ \[a\](b) \<i> @a\*b\*",
            ),
            ("run `a *b* &lt; <http://x.org|x.org>`", "run `a *b* < x.org`"),
            ("see```let a = *b*;\n```done", "see\n```\nlet a = *b*;\n```\ndone"),
            ("&gt; said\nso\n&gt;&gt;&gt;a\nb", "> said\n\nso\n> a\n> b"),
            ("• a\n    ◦ b\nend", "- a\n    - b\n\nend"),
            (
                "1. a\n2. b\n7. c\n# d\n- e\n    f",
                "1. a\n2. b\n\n7\\. c\n\\# d\n\\- e\n\u{a0}\u{a0}\u{a0}\u{a0}f",
            ),
            (
                "go!<https://a.example/(x)|*here*> <https://b.example/_a_>",
                r"go\![\*here\*](https://a.example/%28x%29) <https://b.example/_a_>",
            ),
        ] {
            let converted = Converted::new(text, &names);
            assert_eq!((converted.markdown.as_str(), converted.is_formatted), (expected, true));
        }
        for text in
            ["2*3*4 a_b_c * x *", "1. alone", "<http://x.org|x.org> <mailto:a@b|a@b>", "one ` tick"]
        {
            assert!(!Converted::new(text, &names).is_formatted, "{text}");
        }
    }
}
