//! A connection to an OM, which logs in with a token and then handles one call at a time.

use std::fmt;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use gateway_core::auth::{Scope, SigningKey};
use ozone_core::hadoop_rpc::{CallId, Exception, call, opening, parse_response, request};
use ozone_core::login;
use ozone_core::messages::common::OmTokenIdentifier;
use ozone_core::messages::om;
use ozone_core::messages::rpc::{
    ConnectionContext, ResponseHeader, RpcStatus, SaslMessage, SaslState,
};
use prost::Message;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::ClientError;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum response length. A listing page is far smaller.
const MAX_RESPONSE: usize = 128 << 20;

/// Access key and secret key with which the client logs in.
#[derive(Clone)]
pub struct Credentials {
    pub access_key: String,
    pub secret_key: String,
    /// Session token of a temporary credential.
    pub session_token: Option<String>,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credentials({}, …)", self.access_key)
    }
}

impl Credentials {
    /// Returns the identifier of the login token for these credentials.
    pub fn identifier(&self) -> Vec<u8> {
        OmTokenIdentifier::new(&self.access_key, self.session_token.as_deref()).encode_to_vec()
    }

    /// Returns the token's password. It is derived from the secret key, which is never sent to a
    /// server.
    pub fn password(&self) -> Vec<u8> {
        let scope = Scope {
            date: login::SCOPE_DATE.into(),
            region: login::SCOPE_REGION.into(),
            service: login::SCOPE_SERVICE.into(),
        };
        SigningKey::derive(&self.secret_key, &scope).as_bytes().to_vec()
    }
}

pub(crate) struct Connection {
    stream: TcpStream,
    client_id: Bytes,
}

impl Connection {
    /// Connects to an OM and logs in. `random` must be unpredictable.
    pub(crate) async fn open(
        address: &str,
        credentials: &Credentials,
        client_id: Bytes,
        random: u128,
    ) -> Result<Self, ClientError> {
        let connecting = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await;
        let stream = connecting
            .map_err(|_| ClientError::Unreachable(format!("{address} is not responding")))?
            .map_err(|error| ClientError::Unreachable(format!("{address}: {error}")))?;
        stream.set_nodelay(true)?;
        let mut connection = Self { stream, client_id };
        timeout(CALL_TIMEOUT, connection.log_in(credentials, random))
            .await
            .map_err(|_| ClientError::Unreachable(format!("{address} is not responding")))??;
        Ok(connection)
    }

    async fn log_in(&mut self, credentials: &Credentials, random: u128) -> Result<(), ClientError> {
        self.stream.write_all(&opening()).await?;
        let begin = SaslMessage { state: SaslState::Negotiate as i32, ..SaslMessage::default() };
        let offer = self.sasl(&begin).await?;
        let identifier = credentials.identifier();
        let password = credentials.password();
        let (answer, expected) =
            login::answer(&offer, &identifier, &password, random.rotate_left(64))?;
        let end = self.sasl(&answer).await?;
        if end.token != Some(expected) {
            return Err(ClientError::Refused(
                "the server failed to prove that it knows the secret key".into(),
            ));
        }
        let context = ConnectionContext { user: None, protocol: Some(om::PROTOCOL.into()) };
        self.stream.write_all(&request(CallId::Context, &self.client_id, &context)).await?;
        Ok(())
    }

    async fn sasl(&mut self, message: &SaslMessage) -> Result<SaslMessage, ClientError> {
        self.stream.write_all(&request(CallId::Sasl, &self.client_id, message)).await?;
        let (_, answer) = self.response().await?;
        SaslMessage::decode(answer).map_err(|_| ClientError::Unexpected)
    }

    pub(crate) async fn call(
        &mut self,
        id: u32,
        request: &om::Request,
    ) -> Result<om::Response, ClientError> {
        let frame = call(id, &self.client_id, om::PROTOCOL, om::METHOD, request);
        let answered = timeout(CALL_TIMEOUT, async {
            self.stream.write_all(&frame).await?;
            self.response().await
        });
        let (header, answer) = answered
            .await
            .map_err(|_| ClientError::Unreachable("the OM is not responding".into()))??;
        if header.call_id != id {
            return Err(ClientError::Unexpected);
        }
        om::Response::decode(answer).map_err(|_| ClientError::Unexpected)
    }

    async fn response(&mut self) -> Result<(ResponseHeader, Bytes), ClientError> {
        let length = self.stream.read_u32().await? as usize;
        if length > MAX_RESPONSE {
            return Err(ClientError::Unexpected);
        }
        let mut frame = BytesMut::zeroed(length);
        self.stream.read_exact(&mut frame).await?;
        let (header, message) = parse_response(frame.freeze())?;
        if header.status != RpcStatus::Success as i32 {
            let message = header.message.unwrap_or_default();
            // The gateway cannot reach the OM, but another one may.
            let is_unavailable = header.exception.as_deref() == Some(Exception::Other.class());
            let error =
                if is_unavailable { ClientError::Unreachable } else { ClientError::Refused };
            return Err(error(message));
        }
        Ok((header, message))
    }
}
