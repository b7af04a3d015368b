//! Recognizes the columns of a list of people, by the headings of common directories and spreadsheets.
//!
//! Each list has headings without case and separators, in the order of preference.

/// Entra ID's own `id` is a GUID, so its login name is first.
const IDS: &str = "userprincipalname id userid user username login loginname samaccountname uid email emailaddress mail \
    primaryemail workemail upn employeeid employeenumber employeeno staffid staffnumber personnelnumber studentid crewid \
    用户id 用户名 账号 帐号 工号 员工编号 邮箱 电子邮件 ユーザーid ユーザー名 社員番号 メールアドレス benutzername personalnummer \
    emailadresse identifiant";
const FULL_NAMES: &str = "fullname displayname realname employeename staffname personname contactname membername \
    studentname crewname preferredname 姓名 显示名称 氏名 表示名 anzeigename nomcomplet nombrecompleto";
/// A whole name, or the part that the other columns lack.
const NAMES: &str = "name cn commonname 名字 名前 nom nombre";
const GIVEN_NAMES: &str = "firstname givenname first forename 名 vorname prénom";
const MIDDLE_NAMES: &str = "middlename";
const FAMILY_NAMES: &str =
    "lastname surname familyname last sn 姓 nachname familienname nomdefamille apellido apellidos";

/// The headings of flags and states, each with the values that mark a disabled account.
/// A directory's guests count too, since a list would make them members.
const DISABLED: [(&str, &str); 4] = [
    ("usertype", "guest"),
    ("accountenabled enabled active", "false no 0"),
    ("blockcredential disabled suspended deleted", "true yes 1"),
    (
        "status accountstatus userstatus",
        "suspended deactivated deprovisioned disabled inactive archived terminated bot",
    ),
];

/// A text without case and separators.
fn plain(text: &str) -> String {
    text.to_lowercase().replace(|it: char| !it.is_alphanumeric(), "")
}

/// The headings of a list.
pub(super) struct Headings {
    pub(super) all: Vec<String>,
    /// For each, the parts around its brackets: `User name [userPrincipalName] Required`, `Email Address [Required]`.
    parts: Vec<Vec<String>>,
}

impl Headings {
    pub(super) fn new(all: Vec<String>) -> Self {
        let parts = |heading: &String| {
            heading.split(['[', ']', '(', ')', '（', '）']).take(2).map(plain).collect()
        };
        Self { parts: all.iter().map(parts).collect(), all }
    }

    /// The column that an administrator has named.
    pub(super) fn named(&self, heading: &str) -> Option<usize> {
        let exact = self.all.iter().position(|it| it == heading.trim());
        let wanted = Some(plain(heading)).filter(|it| !it.is_empty());
        exact
            .or_else(|| self.all.iter().position(|it| Some(plain(it)) == wanted))
            .or_else(|| self.find(&wanted?, &|_| true))
    }

    /// The first of these headings whose column is usable.
    fn find(&self, known: &str, is_usable: &dyn Fn(usize) -> bool) -> Option<usize> {
        known.split_whitespace().find_map(|known| {
            (0..self.all.len()).find(|column| {
                self.parts[*column].iter().any(|it| it == known) && is_usable(*column)
            })
        })
    }

    /// The column of the IDs.
    pub(super) fn id(&self, has_values: &dyn Fn(usize) -> bool) -> Option<usize> {
        self.find(IDS, has_values).or_else(|| self.find(IDS, &|_| true))
    }

    /// The columns of the name, in order.
    pub(super) fn name(&self, has_values: &dyn Fn(usize) -> bool) -> Vec<usize> {
        let [full, name, given, middle, family] =
            [FULL_NAMES, NAMES, GIVEN_NAMES, MIDDLE_NAMES, FAMILY_NAMES]
                .map(|known| self.find(known, has_values));
        let parts = match (full, name, given, family) {
            (Some(whole), ..) | (_, Some(whole), Some(_), Some(_)) => [Some(whole), None, None],
            (.., Some(family)) if self.parts[family][0] == "姓" => {
                [Some(family), given.or(name), None]
            }
            (.., Some(_), None) => [given, middle, name],
            _ => [given.or(name), middle, family],
        };
        parts.into_iter().flatten().collect()
    }

    /// The column of the family names, if there are given names too.
    pub(super) fn family_name(&self, has_values: &dyn Fn(usize) -> bool) -> Option<usize> {
        self.find(GIVEN_NAMES, has_values).and(self.find(FAMILY_NAMES, has_values))
    }

    /// Tests whether a row is of a disabled account.
    pub(super) fn disabled_test(&self) -> impl Fn(&csv::StringRecord) -> bool + use<> {
        let marks = DISABLED.map(|(known, values)| Some((self.find(known, &|_| true)?, values)));
        move |row| {
            let is_marked = |(column, values): &(usize, &str)| {
                values
                    .split(' ')
                    .any(|value| row.get(*column).is_some_and(|it| it.eq_ignore_ascii_case(value)))
            };
            marks.iter().flatten().any(is_marked)
        }
    }
}

/// Joins a name's parts, without those that another has already: `Ann Lee` and `Lee`.
pub(super) fn join_name(parts: &[&str]) -> String {
    let has = |whole: &str, part: &str| {
        whole != part && format!(" {} ", whole.replace(',', "")).contains(&format!(" {part} "))
    };
    let is_han = |part: &&str| part.chars().all(|it| matches!(it, '\u{3400}'..='\u{9fff}'));
    let kept =
        parts.iter().filter(|part| !part.is_empty() && !parts.iter().any(|other| has(other, part)));
    let kept: Vec<_> = kept.copied().collect();
    kept.join(if kept.iter().all(is_han) { "" } else { " " })
}
