//! Lists, places and lifts legal holds.

use roost_api::retention::{Hold, Holds, NewHold};
use roost_protocol::{Done, ErrorBody, build};
use roost_storage::command::Command;
use roost_storage::legal_holds::HoldSubject;

use crate::convert::{conversation_id, user_id};
use crate::{Admin, Service, profiles};

impl Service {
    /// All legal holds.
    pub async fn holds(&self, _: &Admin) -> Result<Holds, ErrorBody> {
        self.read_barrier().await?;
        let found = self.reads.view(|view| {
            let mut holds = Vec::new();
            for (subject, it) in view.legal_holds()? {
                let mut hold =
                    Hold { since_ms: it.since_ms, note: it.note.into(), ..Hold::default() };
                match subject {
                    HoldSubject::User(user) => {
                        hold.name =
                            profiles::shown(view, &user)?.and_then(|it| it.name).map(Into::into);
                        hold.user = Some(user.to_string());
                    }
                    HoldSubject::Conversation(id) => {
                        hold.name = view.conversation(&id)?.and_then(|it| it.name);
                        hold.conversation = Some(id.to_string());
                    }
                }
                holds.push(hold);
            }
            let (newest_ms, mut missed_sites) =
                (holds.iter().map(|it| it.since_ms).max(), Vec::new());
            for (name, site) in view.sites()? {
                if site.key.is_some()
                    && Some(site.settled.at_ms) <= newest_ms
                    && site.contact.roster != view.roster(&name)?.hash()
                {
                    missed_sites.push(name.to_string());
                }
            }
            Ok(Holds { holds, preserved: view.preserved_count()?, missed_sites })
        });
        found.await
    }

    /// Places a legal hold on a user, or with `None` lifts it.
    pub async fn hold_user(
        &self,
        _: &Admin,
        user: &str,
        hold: Option<NewHold>,
    ) -> Result<Done, ErrorBody> {
        self.set_hold(HoldSubject::User(user_id(user)?), hold).await
    }

    /// Places a legal hold on a conversation, or with `None` lifts it.
    pub async fn hold_conversation(
        &self,
        _: &Admin,
        id: &str,
        hold: Option<NewHold>,
    ) -> Result<Done, ErrorBody> {
        self.set_hold(HoldSubject::Conversation(conversation_id(id)?), hold).await
    }

    async fn set_hold(
        &self,
        subject: HoldSubject,
        hold: Option<NewHold>,
    ) -> Result<Done, ErrorBody> {
        let note = hold.map(|it| it.note.into());
        Ok(build!(Done {
            applied: self.commit(Command::SetLegalHold { subject, note }).await?.index
        }))
    }
}
