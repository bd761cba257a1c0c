//! Container locations, as last reported by the SCM.

use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use quick_cache::unsync::Cache;
use scm_api::LocateContainers;
use types::{ContainerId, Millis, PipelineId, Replica, SteadyTime};

use super::{SCM_TIMEOUT, ScmHandle};
use crate::Config;

#[derive(Debug, Clone)]
pub(crate) struct Located {
    pub(crate) replicas: Arc<[Replica]>,
    pub(crate) pipeline: Option<PipelineId>,
}

/// Cache of container locations.
///
/// Replicas rarely move, and a reader that does not find a replica requests a refresh, so a
/// slightly stale location is harmless. The cache returns it immediately, and refreshes it in the
/// background. A much older location is refreshed before it is returned.
#[derive(Clone)]
pub(crate) struct Locations(Arc<Inner>);

struct Inner {
    scm_handle: ScmHandle,
    fresh: Millis,
    stale: Millis,
    known: Mutex<Cache<ContainerId, Known>>,
}

struct Known {
    located: Located,
    at: SteadyTime,
    is_renewing: bool,
}

/// Maximum number of containers with cached locations. A full cache takes about 20 MB. A container
/// holds a few gigabytes, so the cache covers most clusters completely.
const MAX_KNOWN: usize = 100_000;

impl fmt::Debug for Locations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Locations")
    }
}

/// Result of a cache lookup: the hits, and the containers to fetch from the SCM.
#[derive(Default)]
struct CacheLookup {
    found: HashMap<ContainerId, Located>,
    missing: Vec<ContainerId>,
    renew: Vec<ContainerId>,
}

impl Locations {
    pub(crate) fn new(config: &Config, scm_handle: ScmHandle) -> Self {
        let (fresh, stale) = (config.locations_fresh.into(), config.locations_stale.into());
        Self(Arc::new(Inner { scm_handle, fresh, stale, known: Mutex::new(Cache::new(MAX_KNOWN)) }))
    }

    /// Caches a container location that the SCM returned with a lease.
    pub(crate) fn learn(
        &self,
        container: ContainerId,
        pipeline: PipelineId,
        replicas: Arc<[Replica]>,
    ) {
        let located = Located { replicas, pipeline: Some(pipeline) };
        self.remember([(container, located)]);
    }

    /// Returns the locations of these containers. Containers with no known replica are omitted.
    /// `refresh` bypasses the cache, for a reader that could not read from a cached location.
    pub(crate) async fn locate(
        &self,
        containers: &BTreeSet<ContainerId>,
        refresh: bool,
        deadline: Instant,
    ) -> Result<HashMap<ContainerId, Located>, String> {
        let CacheLookup { mut found, missing, renew } = self.lookup(containers, refresh);
        if !renew.is_empty() {
            let locations = self.clone();
            self.0.scm_handle.shutdown.spawn_until(async move {
                if locations.ask(&renew, Instant::now() + SCM_TIMEOUT).await.is_err() {
                    locations.give_up_renewing(&renew);
                }
            });
        }
        if missing.is_empty() {
            return Ok(found);
        }
        match self.ask(&missing, deadline).await {
            Ok(answered) => found.extend(answered),
            // While the SCM is unreachable, a stale location is better than none.
            Err(error) => {
                let known = self.0.known.lock();
                for container in missing {
                    let old = known.get(&container).ok_or_else(|| error.clone())?;
                    found.insert(container, old.located.clone());
                }
            }
        }
        Ok(found)
    }

    fn lookup(&self, containers: &BTreeSet<ContainerId>, refresh: bool) -> CacheLookup {
        let now = self.0.scm_handle.clock.steady();
        let mut lookup = CacheLookup::default();
        let mut known = self.0.known.lock();
        for container in containers {
            match known.get_mut(container) {
                Some(mut known) if !refresh && now.since(known.at) < self.0.stale => {
                    if now.since(known.at) >= self.0.fresh && !known.is_renewing {
                        known.is_renewing = true;
                        lookup.renew.push(*container);
                    }
                    lookup.found.insert(*container, known.located.clone());
                }
                _ => lookup.missing.push(*container),
            }
        }
        lookup
    }

    async fn ask(
        &self,
        containers: &[ContainerId],
        deadline: Instant,
    ) -> Result<Vec<(ContainerId, Located)>, String> {
        let request = LocateContainers { containers: containers.to_vec() };
        let answer = self
            .0
            .scm_handle
            .scm
            .locate_containers(self.0.scm_handle.call(deadline), request)
            .await;
        let answer =
            answer.map_err(|error| format!("cannot get block locations from the SCM: {error}"))?;
        metrics::counter!("om_containers_located_total").increment(containers.len() as u64);
        let located: Vec<(ContainerId, Located)> = answer
            .locations
            .into_iter()
            // After a restart, or while all replicas are offline, the SCM temporarily returns no
            // replicas. Do not cache such a reply.
            .filter(|location| !location.replicas.is_empty())
            .map(|location| {
                (
                    location.container,
                    Located { replicas: location.replicas.into(), pipeline: location.pipeline },
                )
            })
            .collect();
        self.remember(located.iter().cloned());
        Ok(located)
    }

    fn remember(&self, located: impl IntoIterator<Item = (ContainerId, Located)>) {
        let now = self.0.scm_handle.clock.steady();
        let mut known = self.0.known.lock();
        for (container, located) in located {
            known.insert(container, Known { located, at: now, is_renewing: false });
        }
    }

    fn give_up_renewing(&self, containers: &[ContainerId]) {
        let mut known = self.0.known.lock();
        for container in containers {
            if let Some(mut known) = known.peek_mut(container) {
                known.is_renewing = false;
            }
        }
    }
}
