//! Reads a list of people from a CSV file, as spreadsheets save it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roost_api::sign_in::Invitee;
use roost_config::decode_text;
use roost_protocol::ErrorBody;
use roost_protocol::limits::{MAX_ID_BYTES, MAX_NAME_BYTES};

use crate::needs::errors::bad_request;

/// The headings of the two columns, without case and separators, in the order of preference.
const ID_HEADINGS: [&str; 7] =
    ["id", "userid", "user", "username", "login", "email", "emailaddress"];
const NAME_HEADINGS: [&str; 3] = ["name", "fullname", "displayname"];

pub(super) fn read(base64: &str) -> Result<Vec<Invitee>, ErrorBody> {
    let bytes = STANDARD.decode(base64).map_err(|_| bad_request("`csv_base64` is not Base64"))?;
    parse(&bytes).map_err(|why| bad_request(format!("the list {why}")))
}

/// The error is in words that follow "the list".
fn parse(bytes: &[u8]) -> Result<Vec<Invitee>, String> {
    if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0") {
        return Err("is a workbook; save it as \"CSV UTF-8\"".to_owned());
    }
    let text = decode_text(bytes).ok_or("is not UTF-8 text; save it as \"CSV UTF-8\"")?;
    // Excel's own way to name the separator.
    let is_preamble =
        |line: &&str| line.trim().is_empty() || line.trim_start_matches('"').starts_with("sep=");
    let first = text.lines().find(|line| !is_preamble(line)).unwrap_or_default();
    let count = |separator: &u8| first.bytes().filter(|byte| byte == separator).count();
    let separator = [b'\t', b';', b','].into_iter().max_by_key(count).unwrap_or(b',');
    let mut reader = csv::ReaderBuilder::new();
    reader.delimiter(separator).has_headers(false).flexible(true).trim(csv::Trim::All);
    let rows: Result<Vec<_>, _> = reader.from_reader(text.as_bytes()).into_records().collect();
    let rows = rows.map_err(|why| format!("is not CSV: {why}"))?;
    let rows = rows.iter().filter(|row| row.iter().any(|cell| !cell.is_empty()));
    let mut rows = rows.skip_while(|row| row[0].starts_with("sep="));

    let headings = rows.next().ok_or("is empty")?;
    let plain = |heading: &str| heading.to_lowercase().replace([' ', '_', '-', '"'], "");
    let column = |names: &[&str]| {
        names.iter().find_map(|name| headings.iter().position(|it| plain(it) == *name))
    };
    let id = column(&ID_HEADINGS)
        .ok_or("needs a first line that names its columns, such as: id,name")?;
    let names = match column(&NAME_HEADINGS) {
        Some(name) => vec![name],
        None => {
            [column(&["firstname", "givenname"]), column(&["lastname", "surname", "familyname"])]
                .into_iter()
                .flatten()
                .collect()
        }
    };
    let mut people = Vec::new();
    for row in rows {
        let user = row.get(id).unwrap_or_default().to_owned();
        let parts = names.iter().filter_map(|column| row.get(*column)).filter(|it| !it.is_empty());
        let name = parts.collect::<Vec<_>>().join(" ");
        let problem = if row.iter().skip(headings.len()).any(|cell| !cell.is_empty()) {
            "has more cells than the first line; put a name that contains the separator in quotes"
                .to_owned()
        } else if user.contains('\n') || name.contains('\n') {
            "has a line break in a cell; a closing quote may be missing".to_owned()
        } else if user.is_empty() || user.len() > MAX_ID_BYTES {
            format!("needs an ID of 1 to {MAX_ID_BYTES} bytes")
        } else if name.len() > MAX_NAME_BYTES {
            format!("has a name of more than {MAX_NAME_BYTES} bytes")
        } else {
            people.push(Invitee { user, name: Some(name).filter(|it| !it.is_empty()) });
            continue;
        };
        // A row's position is before the empty lines that precede it.
        let start = row.position().map_or(0, |it| it.byte() as usize);
        let rest = text.get(start..).unwrap_or_default().trim_start_matches('\n');
        let line = text[..text.len() - rest.len()].matches('\n').count() + 1;
        return Err(format!("is not usable: line {line} {problem}"));
    }
    if people.is_empty() { Err("has no people".to_owned()) } else { Ok(people) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn people(bytes: &[u8]) -> Vec<(String, String)> {
        parse(bytes).unwrap().into_iter().map(|it| (it.user, it.name.unwrap_or_default())).collect()
    }

    #[test]
    fn a_list_is_the_same_however_it_was_saved() {
        let expected = people("id,name\nann,Ann Lée\n007,\n".as_bytes());
        assert_eq!(expected, [("ann".into(), "Ann Lée".into()), ("007".into(), String::new())]);
        let utf16 = "\u{feff}id\tname\r\nann\tAnn Lée\r\n007\t\r\n"
            .encode_utf16()
            .flat_map(u16::to_le_bytes);
        assert_eq!(people(&utf16.collect::<Vec<_>>()), expected);
        for saved in [
            "\u{feff}ID;Name\r\nann;Ann Lée\r\n007;\r\n;\r\n",
            "sep=;\rName;User ID;Phone\r\"Ann Lée\";ann;1\r;007",
            "\n\"id\", \"name\",,\n ann , Ann Lée ,,\n\n007\n",
            "E-mail,Username,First name,Last name\na@b,ann,Ann,Lée\nc@d,007,,",
        ] {
            assert_eq!(people(saved.as_bytes()), expected, "{saved:?}");
        }
    }

    #[test]
    fn a_problem_is_named_with_its_line() {
        for (saved, expected) in [
            (&b"id,name\nann,Ann L\xe9e\n"[..], "CSV UTF-8"),
            (b"PK\x03\x04", "workbook"),
            (b"ann,Ann Lee\n", "first line"),
            (b"id,name\n", "no people"),
            (b"id,name\n\nann,Lee, Ann\n", "line 3 has more cells"),
            (b"id,name\nann,\"Ann\nbob,Bob\n", "line 2 has a line break"),
            (b"id,name\nann,Ann\n,Bob\n", "line 3 needs an ID"),
        ] {
            let problem = parse(saved).unwrap_err();
            assert!(problem.contains(expected), "{problem}");
        }
    }
}
