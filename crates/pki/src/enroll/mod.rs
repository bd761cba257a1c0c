//! Enrollment of new members using only the join token, and certificate renewal for existing ones.
//!
//! A new process connects to an SCM over TLS, without a certificate and without knowing whether the
//! server is an SCM. Both ends derive a secret that only they share, using TLS keying material
//! exporters (RFC 5705). Each end proves that it knows the join token, with a MAC over this secret
//! and its message. A man-in-the-middle attacker shares a different secret with each side, so it
//! cannot relay the proofs. The token itself is never sent.
//!
//! The client sends its proof first. The server responds to an invalid proof with an error that
//! gives no reason, and to a valid one with its own proof. The client trusts the authority in the
//! response only after verifying this proof.

mod client;
mod limit;
mod message;
mod server;

pub use client::{EnrollError, client, renew};
pub use server::{Refused, Server, Signer};

#[cfg(test)]
mod tests;
