//! Limits how much of the shared memory each user may hold.
//!
//! A user's limit is proportional to the memory that is currently free, so a lone user can reserve
//! half of the pool. The limits shrink with each additional user, which always leaves some memory
//! for a newcomer. The set of users need not be known in advance.

use std::collections::HashMap;
use std::hash::Hash;
use std::net::IpAddr;

use gateway_core::proxies::client_network;
use om_api::UserId;

/// A memory consumer: the gateway itself, or an account at an IP address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum MemoryUser {
    /// The gateway's background work, which is exempt from per-user limits.
    System,
    Client {
        /// `None` if the request is not signed, or its signature has not been verified yet.
        account: Option<UserId>,
        /// Client IP address, or its /64 network for IPv6. `None` if a proxy did not report the
        /// address.
        address: Option<IpAddr>,
    },
}

impl MemoryUser {
    pub(crate) fn client(account: Option<UserId>, address: Option<IpAddr>) -> Self {
        Self::Client { account, address: address.map(client_network) }
    }

    fn account(&self) -> Option<&UserId> {
        match self {
            Self::System => None,
            Self::Client { account, .. } => account.as_ref(),
        }
    }

    fn address(&self) -> Option<IpAddr> {
        match self {
            Self::System => None,
            Self::Client { address, .. } => *address,
        }
    }
}

/// Scope of the memory limit that a client has reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    MemoryUser,
    Account,
    Address,
    Everybody,
}

impl Scope {
    /// Returns whether the memory of `holder` counts towards the limit of `waiting`.
    pub(super) fn includes(self, waiting: &MemoryUser, holder: &MemoryUser) -> bool {
        match self {
            Self::MemoryUser => holder == waiting,
            Self::Account => holder.account() == waiting.account(),
            Self::Address => holder.address() == waiting.address(),
            Self::Everybody => true,
        }
    }
}

/// Limits, as multiples of the free memory: `OF_USER` for one account at one address, `OF_ACCOUNT`
/// for an account at all of its addresses, and `OF_ADDRESS` for all accounts at one address.
/// `OF_USER` is the smallest. A single client therefore cannot starve the same account at other
/// addresses, or other accounts behind the same proxy.
const OF_USER: usize = 1;
const OF_ACCOUNT: usize = 2;
const OF_ADDRESS: usize = 4;

#[derive(Debug)]
pub(super) struct Shares {
    total: usize,
    used: usize,
    users: HashMap<MemoryUser, usize>,
    accounts: HashMap<UserId, usize>,
    addresses: HashMap<IpAddr, usize>,
}

impl Shares {
    pub(super) fn new(total: usize) -> Self {
        Self {
            total,
            used: 0,
            users: HashMap::new(),
            accounts: HashMap::new(),
            addresses: HashMap::new(),
        }
    }

    pub(super) fn allows(&self, user: &MemoryUser, bytes: usize) -> bool {
        self.blocked_by(user, bytes).is_none()
    }

    /// Returns the scope whose limit would be exceeded if the user reserved another `bytes` bytes,
    /// if any.
    pub(super) fn blocked_by(&self, user: &MemoryUser, bytes: usize) -> Option<Scope> {
        let free = self.total - self.used;
        if bytes > free {
            return Some(Scope::Everybody);
        }
        if *user == MemoryUser::System {
            return None;
        }
        // Per-user limits do not apply to a user who currently holds no memory.
        let exceeds = |held: Option<&usize>, times: usize| {
            held.is_some_and(|held| held + bytes > free.saturating_mul(times))
        };
        let of_account = user.account().and_then(|account| self.accounts.get(account));
        let of_address = user.address().and_then(|address| self.addresses.get(&address));
        if exceeds(self.users.get(user), OF_USER) {
            Some(Scope::MemoryUser)
        } else if exceeds(of_account, OF_ACCOUNT) {
            Some(Scope::Account)
        } else if exceeds(of_address, OF_ADDRESS) {
            Some(Scope::Address)
        } else {
            None
        }
    }

    /// Returns whether the user may borrow memory beyond what it needs to make progress. Half of
    /// the total is kept free for new users.
    pub(super) fn may_borrow(&self, user: &MemoryUser, bytes: usize) -> bool {
        self.used + bytes <= self.total / 2 && self.allows(user, bytes)
    }

    /// Returns whether the user may reserve optional memory, such as for read-ahead. A client can
    /// hold such memory for a long time, so it is granted only while at most a third of the pool is
    /// in use. The rest is left for other reservations.
    pub(super) fn may_spare(&self, user: &MemoryUser, bytes: usize) -> bool {
        self.used + bytes <= self.total / 3 && self.allows(user, bytes)
    }

    pub(super) fn take(&mut self, user: &MemoryUser, bytes: usize) {
        self.used += bytes;
        // The caller has checked `allows`, `may_borrow` or `may_spare` under the same lock. None of
        // them permits more than the free memory.
        assert!(self.used <= self.total, "memory must be free before it is taken");
        *self.users.entry(user.clone()).or_default() += bytes;
        if let Some(account) = user.account() {
            *self.accounts.entry(account.clone()).or_default() += bytes;
        }
        if let Some(address) = user.address() {
            *self.addresses.entry(address).or_default() += bytes;
        }
    }

    pub(super) fn give_back(&mut self, user: &MemoryUser, bytes: usize) {
        fn lower<K: Eq + Hash>(of: &mut HashMap<K, usize>, who: &K, bytes: usize) {
            if let Some(held) = of.get_mut(who) {
                // `take` added these bytes to the same user, and each reserved byte is released
                // only once.
                assert!(*held >= bytes, "a user returns {bytes} bytes but holds only {held}");
                *held -= bytes;
                if *held == 0 {
                    of.remove(who);
                }
            }
        }
        // This cannot fail, because each reserved byte is released only once.
        assert!(
            self.used >= bytes,
            "{bytes} bytes are released, but only {} are in use",
            self.used
        );
        self.used -= bytes;
        lower(&mut self.users, user, bytes);
        if let Some(account) = user.account() {
            lower(&mut self.accounts, account, bytes);
        }
        if let Some(address) = user.address() {
            lower(&mut self.addresses, &address, bytes);
        }
    }

    #[cfg(test)]
    pub(super) fn used(&self) -> usize {
        self.used
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(account: &str, last: u8) -> MemoryUser {
        let account = Some(account)
            .filter(|account| !account.is_empty())
            .map(|account| UserId(account.to_owned()));
        MemoryUser::client(account, Some(IpAddr::from([203, 0, 113, last])))
    }

    /// Takes memory one byte at a time, and returns how many bytes the user gets.
    fn fill(shares: &mut Shares, user: &MemoryUser) -> usize {
        let mut taken = 0;
        while shares.allows(user, 1) {
            shares.take(user, 1);
            taken += 1;
        }
        taken
    }

    #[test]
    fn one_user_gets_half_and_the_next_ones_a_fair_part_of_the_rest() {
        let mut shares = Shares::new(1200);
        assert_eq!(fill(&mut shares, &user("a", 1)), 600);
        assert_eq!(fill(&mut shares, &user("b", 2)), 300);
        assert_eq!(fill(&mut shares, &user("c", 3)), 150);
        shares.give_back(&user("a", 1), 600);
        assert!(fill(&mut shares, &user("c", 3)) > 200);
    }

    #[test]
    fn a_stranger_with_an_accounts_url_leaves_room_for_the_account() {
        let mut shares = Shares::new(1200);
        fill(&mut shares, &user("a", 1));
        assert!(fill(&mut shares, &user("a", 2)) >= 200);
        // Other accounts still get memory, no matter how many addresses use the account `a`.
        for last in 3..200 {
            fill(&mut shares, &user("a", last));
        }
        assert!(fill(&mut shares, &user("b", 1)) >= 100);
    }

    #[test]
    fn accounts_behind_one_address_do_not_use_up_each_others_limit() {
        let mut shares = Shares::new(1200);
        fill(&mut shares, &user("a", 1));
        assert!(fill(&mut shares, &user("b", 1)) >= 300);
        for account in 0..100 {
            fill(&mut shares, &user(&account.to_string(), 1));
        }
        assert!(fill(&mut shares, &user("elsewhere", 2)) >= 100);
    }

    #[test]
    fn all_memory_that_was_taken_can_be_given_back() {
        let mut shares = Shares::new(100);
        let all = [user("a", 1), user("", 1), user("a", 2), MemoryUser::System];
        all.iter().for_each(|user| shares.take(user, 7));
        assert_eq!(shares.used(), 28);
        all.iter().for_each(|user| shares.give_back(user, 7));
        assert!(
            shares.used() == 0
                && shares.users.is_empty()
                && shares.accounts.is_empty()
                && shares.addresses.is_empty()
        );
    }
}
