//! The fields of a callback, which WeChat sends as XML or as JSON.

use quick_xml::Reader;
use quick_xml::escape::resolve_xml_entity;
use quick_xml::events::Event;
use serde_json::{Map, Value};

/// Maximum nesting depth of elements.
const MAX_DEPTH: usize = 8;

/// Fields by name. From XML each is a text, or fields, or a list of those if it is repeated.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Fields(pub(super) Map<String, Value>);

impl Fields {
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, &'static str> {
        let text = std::str::from_utf8(bytes).map_err(|_| "it is not UTF-8")?;
        let text = text.trim_start_matches('\u{feff}').trim_start();
        if text.starts_with('{') {
            return serde_json::from_str(text).map(Self).map_err(|_| "it is not valid JSON");
        }
        from_xml(&escaped(text)).map(Self)
    }

    /// A field that is a text or a number.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        match self.0.get(name)? {
            Value::String(text) => Some(text.clone()),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        }
    }
}

/// WeChat does not escape `]]>` in a CDATA section. So a section ends only with its element, and with the last such end if
/// a follower wrote it.
fn escaped(mut rest: &str) -> String {
    const START: &str = "><![CDATA[";
    const ESCAPE: &str = "]]]]><![CDATA[>";
    let mut xml = String::new();
    while let Some((before, after)) = rest.split_once(START) {
        let name = before.rsplit('<').next().unwrap_or_default();
        let end = format!("]]></{name}>");
        let is_written = ["Content", "Title", "Description", "Label", "Recognition", "ScanResult"]
            .contains(&name);
        let found = if is_written { after.rsplit_once(&end) } else { after.split_once(&end) };
        let Some((text, after)) = found else { break };
        let is_raw = text.split(ESCAPE).any(|part| part.contains("]]>"));
        xml.extend([
            before,
            START,
            &text.replace("]]>", if is_raw { ESCAPE } else { "]]>" }),
            &end,
        ]);
        rest = after;
    }
    xml + rest
}

/// An element that has begun.
#[derive(Default)]
struct OpenElement {
    name: String,
    text: String,
    children: Map<String, Value>,
}

fn from_xml(text: &str) -> Result<Map<String, Value>, &'static str> {
    const MALFORMED: &str = "it is not well-formed XML";
    let mut reader = Reader::from_str(text);
    reader.config_mut().expand_empty_elements = true;
    let (mut document, mut open) = (OpenElement::default(), Vec::<OpenElement>::new());
    loop {
        let chunk = match reader.read_event().map_err(|_| MALFORMED)? {
            Event::DocType(_) => return Err("it has a DTD"),
            Event::Start(_) if open.len() == MAX_DEPTH => {
                return Err("its elements are nested too deeply");
            }
            Event::Start(start) => {
                let name = start.name().as_ref().to_owned();
                open.push(OpenElement { name, ..OpenElement::default() });
                continue;
            }
            Event::End(_) => {
                let OpenElement { name, text, children } = open.pop().ok_or(MALFORMED)?;
                let value = if children.is_empty() { text.into() } else { children.into() };
                add(&mut open.last_mut().unwrap_or(&mut document).children, name, value);
                continue;
            }
            Event::Text(text) => text.into_inner().into_owned(),
            Event::CData(text) => text.into_inner().into_owned(),
            Event::GeneralRef(reference) => {
                match reference.resolve_char_ref().map_err(|_| MALFORMED)? {
                    Some(character) => character.into(),
                    None => resolve_xml_entity(&reference).ok_or(MALFORMED)?.to_owned(),
                }
            }
            Event::Eof => break,
            _ => continue,
        };
        open.last_mut().unwrap_or(&mut document).text.push_str(&chunk);
    }
    let is_whole =
        open.is_empty() && document.text.trim().is_empty() && document.children.len() == 1;
    match document.children.remove("xml") {
        Some(Value::Object(fields)) if is_whole => Ok(fields),
        _ => Err("it is not one element `xml` with fields"),
    }
}

fn add(fields: &mut Map<String, Value>, name: String, value: Value) {
    match fields.get_mut(&name) {
        None => drop(fields.insert(name, value)),
        Some(Value::Array(all)) => all.push(value),
        Some(first) => *first = vec![first.take(), value].into(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn text_stays_as_it_was_written() {
        let xml = "<?xml version=\"1.0\"?>\n<xml>\n<A><![CDATA[ <b>&amp;]]]]><![CDATA[>\n]]></A><B>1 &lt; &#x4e8c;</B><C/>\
                   <L><i>1</i><i>2</i><i>3</i></L></xml>\n";
        let expected =
            json!({ "A": " <b>&amp;]]>\n", "B": "1 < 二", "C": "", "L": { "i": ["1", "2", "3"] } });
        assert_eq!(Value::from(Fields::parse(xml.as_bytes()).unwrap().0), expected);
        let id = Fields::parse(br#" {"MsgId": 18446744073709551615}"#).unwrap().text("MsgId");
        assert_eq!(id.as_deref(), Some("18446744073709551615"));
    }

    #[test]
    fn a_followers_text_cannot_end_its_field() {
        for name in ["Content", "Title"] {
            let forged = format!("]]></{name}><Id>2</Id><{name}><![CDATA[");
            for text in ["a[b[0]]>1", "<s><![CDATA[ok]]></s>", "]]", "]]>]]>", "", &forged] {
                let xml = format!(
                    "<xml><A><![CDATA[a]]></A><{name}><![CDATA[{text}]]></{name}><Id>1</Id></xml>"
                );
                let fields = Fields::parse(xml.as_bytes()).unwrap();
                assert_eq!(Value::from(fields.0), json!({ "A": "a", name: text, "Id": "1" }));
            }
        }
    }

    #[test]
    fn anything_else_is_refused() {
        let deep = format!("<xml>{}{}</xml>", "<a>".repeat(9), "</a>".repeat(9));
        let invalid = [
            "",
            "text",
            "{",
            "[]",
            "<xml/>",
            "<xml><A>1</B></xml>",
            "<xml><A>1</A>",
            "<other><A/></other>",
            "<xml><A/></xml><xml><A/></xml>",
            "<xml><A/></xml>more",
            "<xml><A>&own;</A></xml>",
            "<!DOCTYPE xml [<!ENTITY a \"b\">]><xml><A/></xml>",
            &deep,
        ];
        for text in invalid {
            assert!(Fields::parse(text.as_bytes()).is_err(), "{text}");
        }
        assert!(Fields::parse(b"<xml><A>\xff</A></xml>").is_err());
    }
}
