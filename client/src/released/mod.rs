//! The backward-compatible API: one method per operation, using the protocol types of earlier releases. New operations
//! exist only in [`Requests`](crate::Requests).

pub(crate) mod added;
pub(crate) mod calls;

use roost_protocol::{AnyAnswer, AnyOperation, OkBody, Operation};

use self::added::{AddedCalls, any_answer, released};
use self::calls::Calls;
use crate::{Client, ClientError, Connection, Requests as _};

impl Calls for Connection {
    async fn call(&self, operation: Operation) -> Result<OkBody, ClientError> {
        released(self.execute(operation.into()).await?)
    }
}

impl AddedCalls for Connection {
    async fn call_any(&self, operation: AnyOperation) -> Result<AnyAnswer, ClientError> {
        any_answer(self.execute(operation.into()).await?)
    }
}

impl Calls for Client {
    async fn call(&self, operation: Operation) -> Result<OkBody, ClientError> {
        released(self.execute(operation.into()).await?)
    }
}

impl AddedCalls for Client {
    async fn call_any(&self, operation: AnyOperation) -> Result<AnyAnswer, ClientError> {
        any_answer(self.execute(operation.into()).await?)
    }
}
