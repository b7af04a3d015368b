//! Client calls that are retried on any node until their outcome is known. They are not recorded in the checker's
//! history.

use std::time::Duration;

use roost_protocol::{
    CompactString, Connect, Device, DeviceKind, Encoding, ErrorCode, Request, Response, build,
};
use tokio::time::sleep;

use super::Client;
use crate::connection::{CallError, Connection};
use crate::record::Caller;

/// Connect timeout after faults have ended. A node that is still silent is permanently down.
const CONNECT_AFTER_FAULTS: Duration = Duration::from_secs(1);

/// An operation's result, and whether an earlier attempt had an unknown outcome.
pub(super) type Settled = (Result<Response, ErrorCode>, bool);

/// How long an operation is repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Until {
    /// Until a response or the end of the workload.
    Stopped,
    /// Until it is answered.
    Answered,
}

impl Client {
    /// Retries on any node until the outcome is known or the token is rejected; `None` if the run ends.
    pub(super) async fn retry_until_known(
        &mut self,
        operation: Request,
        until: Until,
    ) -> Option<Settled> {
        let mut unknown = false;
        while until == Until::Answered || !self.stopping() {
            match self.connect_anywhere().await {
                Ok(mut connection) => {
                    let result = connection.call(operation.clone()).await;
                    connection.leave(self.random.percent(30));
                    match result {
                        Ok(ok) => return Some((Ok(ok), unknown)),
                        Err(CallError::Answered(error)) if !error.retry => {
                            return Some((Err(error.code), unknown));
                        }
                        Err(CallError::Answered(error)) => unknown |= error.code.outcome_unknown(),
                        Err(CallError::Gone(_)) => unknown = true,
                    }
                }
                Err(CallError::Answered(error)) if error.code == ErrorCode::Unauthorized => {
                    return Some((Err(error.code), unknown));
                }
                Err(_) => {}
            }
            sleep(Duration::from_millis(self.random.within(5, 200))).await;
        }
        None
    }

    /// A connection to any node, to which nothing is pushed.
    pub(super) async fn connect_anywhere(&mut self) -> Result<Connection, CallError> {
        self.connect_with_window(0).await
    }

    /// Connects to any node with the given push window.
    pub(super) async fn connect_with_window(
        &mut self,
        window: u32,
    ) -> Result<Connection, CallError> {
        let Self { shared, random, user, token, device, applied, process, .. } = self;
        let caller = Caller { process: *process, node: random.within(1, shared.nodes) };
        let encoding = *random.pick(&[Encoding::Json, Encoding::MessagePack]);
        let (net, record) = (shared.net.clone(), shared.record.clone());
        let mut connection = Connection::open(net, record, caller, user.clone(), encoding);
        connection.is_recorded = false;
        let request = build!(Connect {
            token: token.clone().into(),
            device: build!(Device { id: CompactString::new(device), kind: DeviceKind::App }),
            window: Some(window),
            applied: Some(*applied)
        });
        let timeout = connection.timeout;
        if self.stopping() {
            connection.timeout = CONNECT_AFTER_FAULTS;
        }
        let connected = connection.call(Request::Connect(request)).await;
        connection.timeout = timeout;
        match connected {
            Ok(_) => Ok(connection),
            Err(error) => {
                connection.leave(true);
                Err(error)
            }
        }
    }
}
