import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import org.apache.curator.retry.RetryOneTime;

/**
 * A ZooKeeperClient that can also read from Curator's cache. Like a replica, the cache holds the znodes of all clients.
 * They have their own parent, so that its watch does not slow the runs without a cache.
 */
public final class CachingClient {
  public static void main(String[] arguments) throws Exception {
    ZooKeeperClient.serve(arguments, () -> {
      CuratorFramework curator = CuratorFrameworkFactory.builder()
          .connectString(arguments[0]).ensembleTracker(false).retryPolicy(new RetryOneTime(100)).build();
      curator.start();
      String prefix = "/cached/of-" + arguments[1] + "-";
      for (int znode = 0; znode < ZooKeeperClient.ZNODES; znode++) {
        curator.create().creatingParentsIfNeeded().forPath(prefix + znode, new byte[1024]);
      }
      CuratorCache cache = CuratorCache.build(curator, "/cached");
      CountDownLatch loaded = new CountDownLatch(1);
      cache.listenable().addListener(CuratorCacheListener.builder().forInitialized(loaded::countDown).build());
      cache.start();
      loaded.await();
      return new ZooKeeperClient.Target(curator.getZookeeperClient().getZooKeeper(), prefix, path -> cache.get(path).get().getData());
    });
  }
}
