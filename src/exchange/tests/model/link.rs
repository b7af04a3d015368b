//! One exchange, as the nodes run it.

use rand::RngExt as _;
use roost_exchange::hub::{self, Profiles};
use roost_exchange::site::{self, Known, Outgoing, Received, Step};
use roost_exchange::{Answer, Call, wire};
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::model::UserId;
use roost_storage::sites::{Action, Outcome, Relayed, Trouble};
use roost_storage::store::View;

use crate::world::{Site, World};

/// Only those who share a conversation read each other's profiles.
pub(crate) struct Shared;

impl Profiles for Shared {
    fn are_public(&self) -> bool {
        false
    }

    fn may_read(&self, view: &View<'_>, reader: &UserId, owner: &UserId) -> Result<bool, Fault> {
        Ok(owner.as_str() != "gus" || view.shared(reader, owner)?.is_some())
    }
}

impl World {
    fn fails(&mut self, has_faults: bool) -> bool {
        has_faults && self.rng.random_bool(0.08)
    }

    pub(crate) fn exchange(&mut self, site: usize, has_faults: bool) {
        let Site { node, known, uploads, recovery, .. } = &self.sites[site];
        let known = (*known, *uploads, recovery.clone());
        let mut outgoing = match node.view(|view| site::step(view, known, node.now_ms)).unwrap() {
            Step::Apply(commands) => {
                self.commit(site, commands, has_faults);
                return;
            }
            Step::Call(outgoing) => *outgoing,
        };
        self.add_transfers(site, &mut outgoing);
        let call = wire::decode(&wire::encode(&outgoing.call), wire::MAX_CALL_BYTES).unwrap();
        let answer = self.serve(site, &outgoing, call, has_faults);
        let mut arriving =
            answer.filter(|_| !self.fails(has_faults)).map(|answer| (outgoing, answer));
        if self.fails(has_faults) {
            std::mem::swap(&mut arriving, &mut self.sites[site].late);
        }
        let Some((outgoing, answer)) = arriving else {
            self.sites[site].known = Known::Nothing;
            return;
        };
        // A node has one call in flight, so it never takes an answer that another has overtaken.
        if let Ok(answer) = &answer
            && self.link(site).step == outgoing.link.step
        {
            self.finish_transfers(site, &outgoing, answer);
        }
        let node = &self.sites[site].node;
        let Received { commands, known, recovery } =
            node.view(|view| site::receive(view, &outgoing, answer, node.now_ms));
        let is_whole = self.commit(site, commands, has_faults);
        self.sites[site].known = if is_whole { known } else { Known::Nothing };
        if is_whole {
            self.sites[site].recovery = recovery;
        }
    }

    /// Returns whether all were committed.
    fn commit(&mut self, site: usize, mut commands: Vec<Command>, has_faults: bool) -> bool {
        let count = commands.len();
        if self.fails(has_faults) {
            commands.truncate(self.rng.random_range(0..=count));
        }
        let is_whole = commands.len() == count;
        for command in commands {
            let shown = format!("{command:?}");
            let read = self.read_before(site, &command);
            let node = &mut self.sites[site].node;
            // A name's release waits for the steps of its deletion.
            if let Err(why) = node.run(command) {
                assert!(node.work(), "promise 8: {why}: {shown}");
                return false;
            }
            read.into_iter().for_each(|read| self.check_read_at_site(site, read));
        }
        is_whole
    }

    /// The hub's part. `None` if it fails midway.
    pub(crate) fn serve(
        &mut self,
        site: usize,
        sent: &Outgoing,
        mut call: Call,
        has_faults: bool,
    ) -> Option<Result<Answer, Trouble>> {
        let (name, key) = (&sent.link.name, sent.link.key);
        let record = self.hub.view(|view| view.site(name)).unwrap();
        if record.key != Some(key) {
            return Some(Err(Trouble::Revoked));
        }
        hub::count((name, &record), &call).into_iter().for_each(|command| self.hub.must(command));
        let record = self.hub.view(|view| view.site(name)).unwrap();
        let has_taken_all = match hub::admit(&record, &mut call) {
            Ok(keeps_requests) => keeps_requests,
            Err(trouble) => return Some(Err(trouble)),
        };
        for (after, mut request) in hub::new_requests(&record, &mut call) {
            if self.fails(has_faults) {
                return None;
            }
            self.check_request(site, &request);
            let verdict = filter(&mut request.action);
            let relayed =
                Relayed { site: name.clone(), key, after, request: request.clone(), verdict };
            self.hub.must(Command::FromSite(Box::new(relayed)));
            match request.action {
                Action::Recover(_) => self.check_recovered(site, &request),
                _ => self.check_outcome(site, after.count + 1, &request),
            }
        }
        self.take_upload(site, &call);
        for command in self.hub.view(|view| hub::reads(view, name, &call, self.hub.now_ms)) {
            self.check_read_at_hub(site, &call, &command);
            self.hub.must(command);
        }
        let (record, now_ms) = (self.hub.view(|view| view.site(name)).unwrap(), self.hub.now_ms);
        if let Some(command) =
            self.hub.view(|view| Ok(hub::contact(view, (name, &record), (&call, now_ms), now_ms)))
        {
            self.hub.must(command);
        }
        let mut answer = self.hub.view(|view| {
            hub::answer(view, (name, &record), &call, (&Shared, &self.hub.concerns), now_ms)
        });
        answer.has_taken_all = has_taken_all;
        answer.download = call.download.as_ref().map(|download| self.supply(site, download));
        let answer = wire::decode(&wire::encode(&answer), wire::MAX_ANSWER_BYTES).unwrap();
        self.check_answer(site, &call, &answer);
        self.note_hidden(site, &answer);
        Some(Ok(answer))
    }
}

/// Refuses one word, and rewrites another.
fn filter(action: &mut Action) -> Option<Outcome> {
    let text = match action {
        Action::Send { content: Some(content), .. } => &mut content.text,
        Action::Edit(_, text) => text,
        Action::Change(change) => {
            let is_spam = format!("{change:?}").contains("spam");
            return is_spam
                .then(|| Outcome::Refused { reason: "spam".to_owned(), keeps_text: true });
        }
        _ => return None,
    };
    if text.body.starts_with(b"spam") {
        return Some(Outcome::Refused { reason: "spam".to_owned(), keeps_text: true });
    }
    text.body.starts_with(b"rude").then(|| {
        text.body = [b"****", &text.body[4..]].concat().into();
        Outcome::Adjusted
    })
}
