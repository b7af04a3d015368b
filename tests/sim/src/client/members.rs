//! Membership changes: a client adds users to a group, removes some, or leaves.

use roost_checker::history::{Answer, Op};
use roost_protocol::{AddMembers, CompactString, Leave, RemoveMembers, Request, Response, build};

use super::Client;
use crate::connection::Connection;
use crate::record::Caller;

impl Client {
    /// Changes the members of some group, its own or not.
    pub(super) async fn change_members(
        &mut self,
        connection: &mut Connection,
        caller: Caller,
    ) -> bool {
        let groups = self.shared.groups.lock().clone();
        if groups.is_empty() {
            return true;
        }
        let (conversation, _) = self.random.pick(&groups).clone();
        let id = CompactString::new(&conversation);
        let user = self.user.clone();
        let mut users: Vec<String> =
            self.shared.users.iter().map(|(user, _)| user.clone()).collect();
        self.random.shuffle(&mut users);
        users.truncate(usize::try_from(self.random.within(1, 2)).expect("a small number"));
        let members = users.iter().map(CompactString::new).collect();
        let (op, operation, joins) = match self.random.within(0, 9) {
            0..5 => (
                Op::AddMembers { user, conversation: conversation.clone(), members: users.clone() },
                Request::AddMembers(build!(AddMembers { conversation: id, members })),
                true,
            ),
            5..8 => (
                Op::RemoveMembers {
                    user,
                    conversation: conversation.clone(),
                    members: users.clone(),
                },
                Request::RemoveMembers(build!(RemoveMembers { conversation: id, members })),
                false,
            ),
            _ => {
                users = vec![user.clone()];
                let op = Op::Leave { user, conversation: conversation.clone() };
                (op, Request::Leave(build!(Leave { conversation: id })), false)
            }
        };
        let call = self.shared.record.begin(caller, op);
        match connection.call(operation).await {
            Ok(Response::MembersCount(members)) => {
                self.applied = self.applied.max(members.applied);
                self.record_members(&conversation, &users, joins);
                self.shared.record.ok(caller, call, Answer::Members { count: members.members });
                true
            }
            result => self.record_failure(caller, call, result),
        }
    }

    /// Updates the clients' view of a group, which a concurrent change may make stale.
    fn record_members(&self, conversation: &str, users: &[String], joins: bool) {
        let mut groups = self.shared.groups.lock();
        let Some((_, members)) = groups.iter_mut().find(|(id, _)| id == conversation) else {
            return;
        };
        members.retain(|member| !users.contains(member));
        if joins {
            members.extend_from_slice(users);
        }
    }
}
