//! `roost user invite`: prints links that sign people in to the chat page.

use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use qrcode::QrCode;
use qrcode::render::unicode::Dense1x2;
use reqwest::Method;
use roost_api::Removed;
use roost_api::sign_in::{
    INVITATIONS_PATH, Invitation, Invitations, Invitee, LISTS_PATH, ListFile, NewInvitations,
    OpenInvitation, PeopleList, USER_INVITATIONS_PATH,
};
use roost_storage::model::UserId;

use super::api::{Api, ApiError};
use super::directory::Listing;
use super::exit::{Cause, Failure};
use super::names::{Named, label};
use super::output::{name, note, pretty_json, say, styled_line, text, time};
use super::target::Target;

/// Invite a person to the chat page, or all those in a CSV file
///
/// A link signs one device in, once, within seven days. A terminal also shows it as a QR code. For a file, the links
/// are printed as CSV, and if one line is refused, nobody is invited.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost user invite ann --name \"Ann Lee\"
  roost user invite --csv crew.csv > links.csv
  roost user invite --csv crew.csv --id-column Badge --name-column First --name-column Last
  roost user invite ann --existing             after she has lost her phone
  roost user invite --csv crew.csv --confirm ann --confirm ben
  roost user invite sam --name \"Sam Roy\" --guest g-0-1 --until 2027-06-30
  roost user invite ann --cancel")]
pub(crate) struct Invite {
    /// The user ID
    #[arg(required_unless_present = "csv")]
    user: Option<UserId>,
    /// The name that others see
    #[arg(long)]
    name: Option<String>,
    /// A file of up to 1,000 people, with headings such as `id` and `name`, or a directory's export
    #[arg(long, value_name = "FILE", conflicts_with_all = ["user", "name"], value_parser = roost_config::path_parser())]
    csv: Option<PathBuf>,
    /// The heading of the file's column of IDs [default: a common one]
    #[arg(long, value_name = "HEADING", requires = "csv")]
    id_column: Option<String>,
    /// The heading of the names; repeat it for several parts [default: common ones]
    #[arg(long, value_name = "HEADING", requires = "csv")]
    name_column: Vec<String>,
    /// Confirm that a single person is the user who has this ID; the link gives access to that user's messages
    #[arg(long)]
    existing: bool,
    /// The same for one user of a list; may be repeated
    #[arg(long, value_name = "ID")]
    confirm: Vec<UserId>,
    /// Invite as a guest, who reaches only this conversation and its members; needs --until, and may be repeated
    #[arg(long, value_name = "CONVERSATION", requires = "until")]
    guest: Vec<String>,
    /// The last day of a guest's access, in UTC; or a time, or a duration such as 30d
    #[arg(long, value_name = "DATE", requires = "guest", value_parser = crate::moment::deadline)]
    until: Option<u64>,
    /// End the user's open invitations instead
    #[arg(long, conflicts_with_all = ["guest", "name", "csv", "existing", "confirm", "json"])]
    cancel: bool,
    /// Print JSON, with each QR code as an SVG image
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

impl Invite {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        if let Some(user) = self.user.as_ref().filter(|_| self.cancel) {
            let named = Named::checked(&api, user).await?;
            let removed: Removed =
                api.fetch(Method::DELETE, &USER_INVITATIONS_PATH.fill([user])).await?;
            if removed.deleted {
                say!("the links of {} have ended", named.label());
            } else {
                note!("{} has no open invitation", named.label());
            }
            return Ok(());
        }
        let people = match &self.csv {
            Some(path) => {
                let people = read_list(&api, path, self.id_column, self.name_column).await?;
                let nameless = people.iter().filter(|it| it.name.is_none()).count();
                if nameless > 0 {
                    note!(
                        "note: {nameless} of {} people have no name in the list; --name-column chooses other columns",
                        people.len()
                    );
                }
                people
            }
            None => Vec::from_iter(
                self.user.map(|user| Invitee { user: user.to_string(), name: self.name }),
            ),
        };
        let request = NewInvitations {
            people,
            existing: self.existing,
            confirmed: self.confirm.iter().map(UserId::to_string).collect(),
            guest: self
                .until
                .map(|until_ms| roost_api::access::Guest { until_ms, conversations: self.guest }),
            qr: self.json,
            ..Default::default()
        };
        let made = api.submit::<Invitations>(Method::POST, INVITATIONS_PATH, &request).await;
        if self.csv.is_some()
            && let Err(why) = &made
            && matches!(why.downcast_ref(), Some(ApiError::Refused { code, .. }) if code == "already_exists")
        {
            print_existing(&api, request).await;
        }
        let made = made?;
        match (self.json, self.csv) {
            (true, _) => pretty_json(&made)?,
            (false, Some(_)) => print_list(&made.invitations)?,
            (false, None) => made.invitations.iter().try_for_each(print_link)?,
        }
        self.until.inspect(|until_ms| note!("A guest's access ends at {}.", time(*until_ms)));
        made.advice.iter().for_each(|line| note!("note: {}", text(line)));
        Ok(())
    }
}

/// The people of a file. It says which columns it has read.
pub(crate) async fn read_list(
    api: &Api,
    path: &Path,
    id_column: Option<String>,
    name_columns: Vec<String>,
) -> anyhow::Result<Vec<Invitee>> {
    let bytes = roost_config::read_bytes(path)
        .with_context(|| format!("cannot read {}", path.display()))?;
    let file = ListFile {
        csv_base64: STANDARD.encode(bytes),
        id_column,
        name_columns: Some(name_columns).filter(|it| !it.is_empty()),
    };
    let list: PeopleList = api.submit(Method::POST, LISTS_PATH, &file).await?;
    if let Some(id) = &list.id_column {
        let is_ignored = |it: &&String| *it != id && !list.name_columns.contains(it);
        let (names, ignored) =
            (quoted(&list.name_columns), quoted(list.headings.iter().filter(is_ignored)));
        note!("columns: IDs from {}; names from {names}; ignored: {ignored}", quoted([id]));
    }
    if let Some(problem) = list.problem {
        return Err(Failure::new(Cause::Refused, problem.message).into());
    }
    if list.disabled > 0 {
        note!("note: {} disabled accounts and guests are left out", list.disabled);
    }
    Ok(list.people)
}

fn quoted<'a>(headings: impl IntoIterator<Item = &'a String>) -> String {
    let all: Vec<_> = headings.into_iter().map(|it| format!("\"{}\"", text(it))).collect();
    if all.is_empty() { "none".to_owned() } else { all.join(", ") }
}

/// Prints the open invitations.
pub(crate) async fn list(listing: &Listing) -> anyhow::Result<()> {
    let row = |it: OpenInvitation| {
        [
            name(&it.user).into_owned(),
            time(it.created_at_ms),
            time(it.expires_at_ms),
            name(&it.name).into_owned(),
        ]
    };
    listing.print((INVITATIONS_PATH, "invitations"), &[], ["id", "made", "ends", "name"], row).await
}

/// Names all existing users of a refused list, since the refusal has only the first few.
async fn print_existing(api: &Api, mut request: NewInvitations) {
    request.dry_run = true;
    let checked = api.submit::<Invitations>(Method::POST, INVITATIONS_PATH, &request).await;
    for it in checked.map(|it| it.existing).unwrap_or_default() {
        note!(
            "{} exists as {}, and the list says {}",
            name(&it.user),
            name(&it.name),
            name(&it.new_name)
        );
    }
}

fn print_link(invitation: &Invitation) -> anyhow::Result<()> {
    if io::stdout().is_terminal() {
        let code = QrCode::new(&invitation.url)?.render::<Dense1x2>().build();
        // Black on white, whatever the terminal's colours.
        code.lines().for_each(|line| styled_line(&format!("\x1b[30;107m{line}\x1b[0m")));
    }
    say!("{}", text(&invitation.url));
    note!(
        "It signs one device in as {}, until {}.",
        label(&invitation.user, Some(&invitation.name)),
        time(invitation.expires_at_ms)
    );
    Ok(())
}

/// Marks as text what a spreadsheet would take for a formula, by whichever separator it splits the line.
pub(crate) fn cell(text: &str) -> String {
    let (mut cell, mut may_begin_cell) = (String::new(), true);
    for character in text.chars() {
        if may_begin_cell && "=+-@＝＋－＠".contains(character) {
            cell.push('\'');
        }
        cell.push(character);
        let is_skipped = character == '"' || character.is_whitespace();
        may_begin_cell = ",;|\t\r\n".contains(character) || may_begin_cell && is_skipped;
    }
    cell
}

fn print_list(invitations: &[Invitation]) -> anyhow::Result<()> {
    // Without the byte-order mark, Excel assumes another encoding.
    let mark = if io::stdout().is_terminal() { "" } else { "\u{feff}" };
    let mut list = csv::Writer::from_writer(mark.as_bytes().to_vec());
    list.write_record(["id", "name", "link", "expires"])?;
    for it in invitations {
        list.write_record([
            cell(&text(&it.user)),
            cell(&text(&it.name)),
            it.url.clone(),
            time(it.expires_at_ms),
        ])?;
    }
    String::from_utf8(list.into_inner()?)?.lines().for_each(styled_line);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_separator_lets_a_name_begin_a_formula() {
        assert_eq!(cell("=1+1"), "'=1+1");
        assert_eq!(cell("Eve;=1+1;@a,-b|+c"), "Eve;'=1+1;'@a,'-b|'+c");
        assert_eq!(cell("Eve; \"=1\""), "Eve; \"'=1\"");
        assert_eq!(cell("Lee; Ann-Marie ann+1@example.org"), "Lee; Ann-Marie ann+1@example.org");
    }
}
