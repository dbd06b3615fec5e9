//! The bounds of the model check.

/// What one search covers. Every number is a maximum, so the search includes the runs with fewer.
///
/// At most two controllers act at a time: the active one, and its predecessor until that stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// Brokers.
    pub brokers: u8,
    /// Migrations that the operator starts. `rollback` can be given in every state of each, any number of times.
    ///
    /// One more migration runs without faults, changes or a rollback, to show that `dual` and `final` are reachable after the last
    /// rollback. Its steps have a fixed order, and only those of a former controller and a late request are interleaved with them.
    pub migrations: u8,
    /// Whether `finalize` can be given too, in the same way. The extra migration is finalized in any case.
    pub has_finalize: bool,
    /// `undo` commands. If there are any, the search begins with a finalized cluster, whose ZooKeeper may be replaced by an empty one.
    /// `undo --cancel` can follow each at any time.
    pub undos: u8,
    /// Times that ZooKeeper loses its data in `dual`, after which the controllers restart. An `undo` can then fill an empty one.
    pub zookeeper_losses: u8,
    /// `hold` commands. `resume` can follow each at any time.
    pub holds: u8,
    /// Acknowledged changes of a topic config.
    pub changes: u8,
    /// Elections of a new active controller. The former one has crashed, or goes on for a while without knowing.
    pub failovers: u8,
    /// Brokers that lose power, and with it the end of their logs. Each starts again at any later time.
    pub power_losses: u8,
    /// Requests to ZooKeeper, to the quorum or to a broker that are refused, get lost, apply in part or lose their reply.
    /// A claim or a transfer can also take effect at any time after its sender has given it up.
    pub lost_replies: u8,
    /// Times that ZooKeeper is silent for so long that the driver gives up a rollback or a finalization.
    pub zookeeper_stalls: u8,
    /// Faults of the four kinds together.
    pub faults: u8,
    /// A search that finds more states than this fails.
    pub states: usize,
}

impl Bounds {
    /// One migration of two brokers, in which nothing goes wrong.
    pub const NO_FAULTS: Bounds = Bounds {
        brokers: 2,
        migrations: 1,
        has_finalize: true,
        undos: 0,
        zookeeper_losses: 0,
        holds: 0,
        changes: 0,
        failovers: 0,
        power_losses: 0,
        lost_replies: 0,
        zookeeper_stalls: 0,
        faults: 0,
        states: 1_000_000,
    };

    const ONE_FAULT: Bounds = Bounds { brokers: 1, faults: 1, ..Bounds::NO_FAULTS };

    /// One broker, a config change, and one request that fails.
    pub const LOST_REPLY: Bounds = Bounds { changes: 1, lost_replies: 1, ..Bounds::ONE_FAULT };

    /// One broker, which loses power once.
    pub const POWER_LOSS: Bounds = Bounds { power_losses: 1, ..Bounds::ONE_FAULT };

    /// One broker of a finalized cluster, an undo, and one fault of a kind that the caller chooses.
    const UNDO: Bounds = Bounds { undos: 1, has_finalize: false, ..Bounds::ONE_FAULT };

    /// The searches of an ordinary test run.
    pub const DEFAULT: &[Bounds] = &[
        Bounds::NO_FAULTS,
        Bounds::LOST_REPLY,
        Bounds::POWER_LOSS,
        Bounds { failovers: 1, ..Bounds::ONE_FAULT },
        Bounds { zookeeper_stalls: 1, ..Bounds::ONE_FAULT },
        Bounds { brokers: 1, holds: 1, ..Bounds::NO_FAULTS },
        Bounds { brokers: 1, migrations: 2, has_finalize: false, ..Bounds::NO_FAULTS },
        Bounds { brokers: 2, lost_replies: 1, has_finalize: false, ..Bounds::ONE_FAULT },
        Bounds { failovers: 1, ..Bounds::UNDO },
        Bounds { lost_replies: 1, ..Bounds::UNDO },
        Bounds { power_losses: 1, ..Bounds::UNDO },
        Bounds { zookeeper_losses: 1, lost_replies: 1, has_finalize: false, ..Bounds::ONE_FAULT },
    ];

    /// The searches that `KEDGE_LONG=1` adds.
    pub const LONG: &[Bounds] = &[
        Bounds { brokers: 2, failovers: 1, has_finalize: false, ..Bounds::ONE_FAULT },
        Bounds { brokers: 2, has_finalize: false, ..Bounds::POWER_LOSS },
        Bounds { holds: 1, changes: 1, zookeeper_stalls: 1, ..Bounds::ONE_FAULT },
        Bounds { changes: 1, lost_replies: 1, ..Bounds::UNDO },
        Bounds { undos: 2, has_finalize: true, ..Bounds::UNDO },
    ];
}
