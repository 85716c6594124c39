/** The one path of a recipe that the leader knows. */

/**
 * The parent of the ephemerals that only tell operators who is present. They are no locks, so they
 * have no fencing token. A tree does not start with this znode.
 */
export const WORKERS_PATH = '/zookeeper/workers'
