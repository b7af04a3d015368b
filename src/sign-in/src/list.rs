//! Reads a list of people from a CSV file, as spreadsheets and directories save it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use csv::StringRecord;
use roost_api::sign_in::{Invitee, ListFault, ListFile, ListProblem, PeopleList};
use roost_config::decode_text;
use roost_config::quote::{abridge, excerpt};
use roost_protocol::ErrorBody;
use roost_protocol::limits::{MAX_ID_BYTES, MAX_NAME_BYTES};

use super::columns::{Headings, join_name};
use crate::SignIn;
use crate::needs::Admin;
use crate::needs::errors::bad_request;
use crate::needs::limits::check_count;

/// The rows within which the headings must be. A title or a note may precede them.
const MAX_TITLE_ROWS: usize = 20;
/// The columns that are looked at.
const MAX_COLUMNS: usize = 512;
/// The columns that a name can be made of.
const MAX_NAME_COLUMNS: usize = 8;

impl SignIn {
    /// Reads a list, and says how.
    #[expect(clippy::unused_async, reason = "a route's method")]
    pub async fn read_list(&self, _: &Admin, file: ListFile) -> Result<PeopleList, ErrorBody> {
        read(&file)
    }
}

/// The people of a list with common headings.
pub(super) fn people_in(csv_base64: String) -> Result<Vec<Invitee>, ErrorBody> {
    let list = read(&ListFile { csv_base64, ..ListFile::default() })?;
    list.problem.map_or(Ok(list.people), |problem| Err(bad_request(problem.message)))
}

fn read(file: &ListFile) -> Result<PeopleList, ErrorBody> {
    check_count("name_columns", file.name_columns.as_ref().map_or(0, Vec::len), MAX_NAME_COLUMNS)?;
    let bytes =
        STANDARD.decode(&file.csv_base64).map_err(|_| bad_request("`csv_base64` is not Base64"))?;
    let mut list = PeopleList::default();
    if let Err(problem) = parse(&bytes, file, &mut list) {
        list.people.clear();
        list.problem = Some(problem);
    }
    Ok(list)
}

/// `why` follows "the list".
fn problem(code: ListFault, why: &str) -> ListProblem {
    ListProblem { code, line: None, message: abridge(format!("the list {why}")) }
}

/// The rows that are neither empty nor the fence of a block that was copied from Markdown.
fn rows(text: &str, separator: u8) -> impl Iterator<Item = StringRecord> {
    let mut reader = csv::ReaderBuilder::new();
    reader.delimiter(separator).has_headers(false).flexible(true).trim(csv::Trim::All);
    // With text and rows of any length, nothing can fail.
    let rows = reader.from_reader(text.as_bytes()).into_records().flatten();
    rows.filter(|row| row.iter().any(|cell| !cell.is_empty() && !cell.starts_with("```")))
}

/// The separator, and the index and cells of the row of headings: the first with a column of IDs, or else the widest.
fn find_headings(text: &str, id_column: Option<&str>) -> Option<(u8, usize, Headings)> {
    let candidates = b",;\t".iter().copied().flat_map(|separator| {
        rows(text, separator).take(MAX_TITLE_ROWS).enumerate().map(move |(index, row)| {
            let cells = row.iter().take(MAX_COLUMNS).map(|cell| cell.trim_matches('"').to_owned());
            (separator, index, Headings::new(cells.collect()))
        })
    });
    candidates.min_by_key(|(_, index, headings)| {
        let id = id_column.and_then(|it| headings.named(it)).or_else(|| headings.id(&|_| true));
        let width = headings.all.iter().filter(|it| !it.is_empty()).count();
        // A title such as "User" stands alone, and headings mostly do not.
        let has_name = !headings.name(&|_| true).is_empty();
        (id.is_none(), !has_name, id.map(|_| *index), std::cmp::Reverse(width), *index)
    })
}

/// Fills in as much of the list as is known before a problem.
fn parse(bytes: &[u8], file: &ListFile, list: &mut PeopleList) -> Result<(), ListProblem> {
    if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0") {
        return Err(problem(ListFault::Workbook, "is a workbook; save it as \"CSV UTF-8\""));
    }
    let text = decode_text(bytes).ok_or_else(|| {
        problem(ListFault::NotText, "is not UTF-8 text; save it as \"CSV UTF-8\"")
    })?;
    let (separator, index, headings) = find_headings(&text, file.id_column.as_deref())
        .ok_or_else(|| problem(ListFault::NoPeople, "is empty"))?;
    list.headings = headings.all.iter().filter(|it| !it.is_empty()).cloned().collect();
    let found = list
        .headings
        .iter()
        .map(|it| format!("\"{}\"", excerpt(it)))
        .collect::<Vec<_>>()
        .join(", ");
    let body = || rows(&text, separator).skip(index + 1);
    let mut is_filled = vec![false; headings.all.len()];
    for row in body() {
        is_filled.iter_mut().zip(&row).for_each(|(is_filled, cell)| *is_filled |= !cell.is_empty());
    }
    let has_values = |column: usize| is_filled[column];
    let chosen = |heading: &String| {
        let why = format!("has no column \"{}\"; its headings are {found}", excerpt(heading));
        headings.named(heading).ok_or_else(|| problem(ListFault::UnknownColumn, &why))
    };
    let names = match &file.name_columns {
        Some(columns) => columns.iter().map(chosen).collect::<Result<_, _>>()?,
        None => {
            // Active Directory's `Name` may be the login name.
            let lacks_family = |whole: usize, family: usize| {
                let lacks = |row: &StringRecord| {
                    !row.get(whole)
                        .unwrap_or_default()
                        .contains(row.get(family).unwrap_or_default())
                };
                2 * body().filter(lacks).count() > body().count()
            };
            match (&headings.name(&has_values)[..], headings.family_name(&has_values)) {
                (&[whole], Some(family)) if lacks_family(whole, family) => {
                    headings.name(&|it| it != whole && has_values(it))
                }
                (columns, _) => columns.to_vec(),
            }
        }
    };
    list.name_columns = names.iter().map(|column| headings.all[*column].clone()).collect();
    let id = file.id_column.as_ref().map(chosen).transpose()?.or_else(|| headings.id(&has_values));
    let id = id.ok_or_else(|| {
        let why = format!("has no column of IDs; add a first line such as `id,name`, or choose one with --id-column. Its headings are {found}");
        problem(ListFault::NoIdColumn, &why)
    })?;
    list.id_column = Some(headings.all[id].clone());
    let is_disabled = headings.disabled_test();
    for row in body() {
        if is_disabled(&row) {
            list.disabled += 1;
            continue;
        }
        let person = person_in(&row, id, &names, headings.all.len()).map_err(|(code, why)| {
            let line = line_of(&text, &row);
            ListProblem {
                line: Some(line),
                ..problem(code, &format!("is not usable: line {line} {why}"))
            }
        });
        list.people.push(person?);
    }
    if list.people.is_empty() { Err(problem(ListFault::NoPeople, "has no people")) } else { Ok(()) }
}

/// The error's text follows "line 3".
fn person_in(
    row: &StringRecord,
    id: usize,
    names: &[usize],
    width: usize,
) -> Result<Invitee, (ListFault, String)> {
    let user = row.get(id).unwrap_or_default().to_owned();
    let name = join_name(&names.iter().filter_map(|column| row.get(*column)).collect::<Vec<_>>());
    let is_rounded = user.contains("E+") && user.replace(',', ".").parse::<f64>().is_ok();
    Err(if width < MAX_COLUMNS && row.iter().skip(width).any(|cell| !cell.is_empty()) {
        (ListFault::ExtraCells, "has more cells than there are headings; put a name that contains the separator in quotes".to_owned())
    } else if user.contains('\n') || name.contains('\n') {
        (
            ListFault::LineBreak,
            "has a line break in a cell; a closing quote may be missing".to_owned(),
        )
    } else if user.is_empty() || user.len() > MAX_ID_BYTES {
        (ListFault::BadId, format!("needs an ID of 1 to {MAX_ID_BYTES} bytes"))
    } else if is_rounded {
        (
            ListFault::NumberId,
            format!(
                "has the ID {user}, which a spreadsheet has rounded; format the column as text, and enter the IDs again"
            ),
        )
    } else if name.len() > MAX_NAME_BYTES {
        (ListFault::LongName, format!("has a name of more than {MAX_NAME_BYTES} bytes"))
    } else {
        return Ok(Invitee { user, name: Some(name).filter(|it| !it.is_empty()) });
    })
}

fn line_of(text: &str, row: &StringRecord) -> usize {
    // A row's position is before the empty lines that precede it.
    let start = row.position().map_or(0, |it| it.byte() as usize);
    let rest = text.get(start..).unwrap_or_default().trim_start_matches('\n');
    text[..text.len() - rest.len()].matches('\n').count() + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(bytes: &[u8]) -> PeopleList {
        read(&ListFile { csv_base64: STANDARD.encode(bytes), ..ListFile::default() }).unwrap()
    }

    fn people(bytes: &[u8]) -> Vec<(String, String)> {
        let list = list(bytes);
        assert!(list.problem.is_none(), "{list:?}");
        list.people.into_iter().map(|it| (it.user, it.name.unwrap_or_default())).collect()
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
            "```csv\nid,name\nann,Ann Lée\n007,\n```\n",
            "User;;\nCrew, by cabin;;\n;;\nID;Name;Cabin\nann;Ann Lée;3\n007;;4",
        ] {
            assert_eq!(people(saved.as_bytes()), expected, "{saved:?}");
        }
    }

    #[test]
    fn exports_give_their_enabled_people_with_whole_names() {
        for saved in [
            "ID,Name,Surname\nann,Ann,Lee",
            "ID,Name,Surname\nann,Ann Lee,Lee",
            "ID,First,Last\nann,Ann,Lee",
            "GivenName,Surname,Name,SamAccountName\nAnn,Lee,ann,ann",
            "username,fullname,status\nann,Ann Lee,Member\nci,CI,Bot",
            "Benutzername;Name;Vorname\nann;Lee;Ann",
            "Employee ID,Employee Name\nann,Ann Lee",
            "工号,姓名\nann,Ann Lee",
            "uid,cn,sn\nann,Ann Lee,Lee",
            "First Name [Required],Last Name [Required],Email Address [Required],Status [READ ONLY],Employee ID\n\
             Ann,Lee,ann,Active,\nBo,Ek,bo,Suspended,",
            "userPrincipalName,displayName,surname,mail,givenName,id,accountEnabled\nann,Ann Lee,Lee,,Ann,1f0c,True\nbo,Bo,,,,2e1d,False",
            "userPrincipalName,displayName,userType\nann,Ann Lee,Member\nbo#EXT#,Bo,Guest",
            "version:v1.0\nName [displayName] Required,User name [userPrincipalName] Required\nAnn Lee,ann",
            "Block credential,Display name,User principal name\nFalse,Ann Lee,ann\nTrue,Bo,bo",
            "#TYPE ADUser\r\n\"Enabled\",\"GivenName\",\"Name\",\"SamAccountName\",\"Surname\",\"UserPrincipalName\"\r\n\
             \"True\",\"Ann\",\"Ann Lee\",\"ann\",\"Lee\",\r\n",
        ] {
            assert_eq!(people(saved.as_bytes()), [("ann".into(), "Ann Lee".into())], "{saved:?}");
        }
        assert_eq!(people("账号,名,姓\nw,小明,王".as_bytes()), [("w".into(), "王小明".into())]);
    }

    #[test]
    fn other_columns_can_be_chosen_from_those_that_it_reports() {
        let csv_base64 = STANDARD.encode("Crew\nBadge,Called,Of\n7,Ann,Lee\n");
        let guessed =
            read(&ListFile { csv_base64: csv_base64.clone(), ..ListFile::default() }).unwrap();
        assert_eq!(guessed.headings, ["Badge", "Called", "Of"]);
        assert_eq!(guessed.problem.unwrap().code, ListFault::NoIdColumn);
        let name_columns = Some(vec!["Of".into(), "called".into()]);
        let chosen =
            read(&ListFile { csv_base64, id_column: Some("badge".into()), name_columns }).unwrap();
        assert_eq!(
            (chosen.people[0].user.as_str(), chosen.people[0].name.as_deref()),
            ("7", Some("Lee Ann"))
        );
    }

    #[test]
    fn a_problem_is_named_with_its_line() {
        for (saved, expected) in [
            (&b"id,name\nann,Ann L\xe9e\n"[..], "CSV UTF-8"),
            (b"PK\x03\x04", "workbook"),
            (b"ann,Ann Lee\n", "headings are \"ann\", \"Ann Lee\""),
            (b"id,name\n", "no people"),
            (b"id,name\n\nann,Lee, Ann\n", "line 3 has more cells"),
            (b"id,name\nann,\"Ann\nbob,Bob\n", "line 2 has a line break"),
            (b"id,name\nann,Ann\n,Bob\n", "line 3 needs an ID"),
            (b"id;name\n8,61381E+12;Ann\n", "line 2 has the ID 8,61381E+12"),
        ] {
            let problem = list(saved).problem.unwrap().message;
            assert!(problem.contains(expected), "{problem}");
        }
    }
}
