//! `roost site status` and `refused`.

use reqwest::Method;
use roost_api::sites::{REFUSED_PATH, RefusedWrites, SITES_PATH, SiteState, SiteStatus, Sites};

use crate::directory::cell;
use crate::output::{json_line, note, number, print_table, say, text, time};
use crate::target::Inquiry;

/// Takes each site's entry from the node that knows most about its link.
fn merge(answers: Vec<Sites>) -> Sites {
    let knowledge =
        |it: &SiteStatus| (it.error.is_some(), it.contact_ms, it.state == SiteState::Up);
    let mut merged = Sites::default();
    for Sites { hub, sites } in answers {
        merged.hub = merged.hub.or(hub);
        for site in sites {
            match merged.sites.iter_mut().find(|known| known.name == site.name) {
                Some(known) if knowledge(known) < knowledge(&site) => *known = site,
                Some(_) => {}
                None => merged.sites.push(site),
            }
        }
    }
    merged
}

fn state(site: &SiteStatus) -> String {
    match site.state {
        SiteState::Invited => "invited",
        SiteState::Up => "up",
        SiteState::Down => "down",
        SiteState::Paused => "paused",
        SiteState::Diverged => "diverged",
        SiteState::Outdated => "outdated",
        SiteState::Revoked => "revoked",
    }
    .to_owned()
}

fn moment(at_ms: Option<u64>) -> String {
    at_ms.map_or_else(|| "-".to_owned(), time)
}

fn print_site(hub: &str, site: &SiteStatus) {
    let error = site.error.as_ref().map(|why| format!(" ({})", text(why)));
    let since = site.unsent_since_ms.map(|ms| format!(", since {}", time(ms)));
    say!("site {} of {}", text(&site.name), text(hub));
    say!("link: {}{}", state(site), error.unwrap_or_default());
    say!("last contact: {}", moment(site.contact_ms));
    say!("people: {}", site.people.len());
    say!("unsent writes: {}{}", number(site.unsent), since.unwrap_or_default());
    say!("copies to fetch: {}", number(site.incoming));
    say!("files to fetch: {}", number(site.waiting_files));
    say!("refused writes: {}", number(site.refused));
    say!("skipped messages: {}", number(site.skipped));
}

fn print_hub(sites: &[SiteStatus]) {
    let row = |site: &SiteStatus| {
        [
            cell(Some(&site.name)),
            state(site),
            site.people.len().to_string(),
            moment(site.contact_ms),
            site.unsent.to_string(),
            site.incoming.to_string(),
            site.waiting_files.to_string(),
            moment(site.current_to_ms),
            if site.is_access_pending { "pending" } else { "-" }.to_owned(),
            site.refused.to_string(),
            site.skew_ms.map_or_else(|| "-".to_owned(), |ms| format!("{:+}s", ms / 1_000)),
        ]
    };
    let header = [
        "site",
        "link",
        "people",
        "last contact",
        "unsent",
        "behind",
        "files",
        "current to",
        "access",
        "refused",
        "clock",
    ];
    print_table(header, sites.iter().map(row));
}

pub(super) async fn show(Inquiry { json, target }: &Inquiry) -> anyhow::Result<()> {
    let all = merge(target.at_each_node(Method::GET, SITES_PATH, None).await?.0);
    match (&all.hub, &all.sites[..]) {
        _ if *json => return json_line(&all),
        (_, []) => note!("this cluster has no sites; `roost site invite NAME` makes one"),
        (Some(hub), [site, ..]) => print_site(hub, site),
        (None, sites) => print_hub(sites),
    }
    let is_stopped = |it: &SiteStatus| {
        matches!(it.state, SiteState::Paused | SiteState::Diverged | SiteState::Outdated)
            || it.state == SiteState::Revoked && all.hub.is_some()
    };
    for site in &all.sites {
        if let Some(count) = site.lost.and_then(|lost| lost.count) {
            say!(
                "messages that this hub has lost, and {} still has: {}",
                text(&site.name),
                number(count)
            );
        }
    }
    if all.sites.iter().any(is_stopped) {
        note!("a link has stopped; `roost status` says what to do");
    }
    Ok(())
}

pub(super) async fn refused(Inquiry { json, target }: &Inquiry) -> anyhow::Result<()> {
    let (api, mut all, mut next) = (target.api()?, Vec::new(), Some(0));
    while let Some(after) = next {
        let page: RefusedWrites =
            api.fetch(Method::GET, &format!("{REFUSED_PATH}?after={after}")).await?;
        all.extend(page.refused);
        next = page.next;
    }
    if *json {
        return all.iter().try_for_each(json_line);
    }
    let rows = all.iter().map(|it| {
        [
            time(it.written_at_ms),
            cell(Some(&it.user)),
            cell(it.conversation.as_deref()),
            cell(Some(&it.action)),
            text(&it.reason).into_owned(),
            text(it.text.as_deref().unwrap_or("-")).into_owned(),
        ]
    });
    print_table(["written", "user", "conversation", "action", "reason", "text"], rows);
    Ok(())
}
