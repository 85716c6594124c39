// Takes one of Curator's locks again and again. shared-paths.test.ts runs it, and contenders.ts explains the commands.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.retry.RetryForever;

public class Contender {
  public static void main(String[] args) throws Exception {
    CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], new RetryForever(100));
    client.start();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      try (AutoCloseable held = acquire(client, words[0], words[1])) {
        System.out.println("held");
        input.readLine();
      }
      System.out.println("released");
    }
    System.exit(0);
  }

  static AutoCloseable acquire(CuratorFramework client, String kind, String path) throws Exception {
    if (kind.equals("lead")) {
      LeaderLatch latch = new LeaderLatch(client, path);
      latch.start();
      latch.await();
      return latch;
    }
    InterProcessReadWriteLock both = new InterProcessReadWriteLock(client, path);
    InterProcessLock lock =
        kind.equals("read") ? both.readLock() : kind.equals("write") ? both.writeLock() : new InterProcessMutex(client, path);
    lock.acquire();
    return lock::release;
  }
}
