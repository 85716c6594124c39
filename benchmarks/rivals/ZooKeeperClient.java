import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.zookeeper.AsyncCallback.StatCallback;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;

/**
 * The other side of the write benchmark: ZooKeeper's own client, connected to one server. Reads runs from its input
 * ("outstanding bytes durationMs isRead readsPerWrite"), and prints how each went
 * ("requests tookMs medianMs p99Ms longestMs").
 * "fill znodes" creates that many znodes, and "load znodes" writes to them until the process is killed.
 */
public final class ZooKeeperClient {
  private static final int ZNODES = 100;

  public static void main(String[] arguments) throws Exception {
    CountDownLatch connected = new CountDownLatch(1);
    ZooKeeper client = new ZooKeeper(arguments[0], 30_000, event -> {
      if (event.getState() == KeeperState.SyncConnected) connected.countDown();
    });
    connected.await();
    String prefix = "/of-" + arguments[1] + "-";
    for (int znode = 0; znode < ZNODES; znode++) {
      client.create(prefix + znode, new byte[0], Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
    }
    System.out.println("ready");
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] run = line.split(" ");
      if (run[0].equals("fill")) fill(client, Integer.parseInt(run[1]));
      else if (run[0].equals("load")) new Run(client, "/many/", Integer.parseInt(run[1]), 100, false, 0).run(1000, Integer.MAX_VALUE);
      else System.out.println(new Run(client, prefix, ZNODES, Integer.parseInt(run[1]), Boolean.parseBoolean(run[3]),
          Integer.parseInt(run[4])).run(Integer.parseInt(run[0]), Integer.parseInt(run[2])));
    }
    client.close();
  }

  private static void fill(ZooKeeper client, int znodes) throws Exception {
    client.create("/many", new byte[0], Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
    for (int made = 0; made < znodes; ) {
      List<Op> creates = new ArrayList<>();
      while (creates.size() < 1000) creates.add(Op.create("/many/" + made++, new byte[100], Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT));
      client.multi(creates);
    }
    System.out.println("filled");
  }

  /** One run. Only the client's event thread calls back, so the fields need no lock. */
  private static final class Run implements StatCallback {
    private final ZooKeeper client;
    private final String prefix;
    private final int znodes;
    private final byte[] data;
    private final boolean isRead;
    private final int readsPerWrite;
    private final AtomicInteger open = new AtomicInteger();
    private final CountDownLatch done = new CountDownLatch(1);
    private double[] latencies = new double[1 << 16];
    private int settled = 0;
    private long end;

    Run(ZooKeeper client, String prefix, int znodes, int bytes, boolean isRead, int readsPerWrite) {
      this.readsPerWrite = readsPerWrite;
      this.isRead = isRead;
      this.client = client;
      this.prefix = prefix;
      this.znodes = znodes;
      this.data = new byte[bytes];
      Arrays.fill(data, (byte) 'x');
    }

    String run(int outstanding, int durationMs) throws InterruptedException {
      long start = System.nanoTime();
      end = start + durationMs * 1_000_000L;
      open.set(outstanding);
      for (int writer = 0; writer < outstanding; writer++) send(writer, System.nanoTime());
      done.await();
      double tookMs = (System.nanoTime() - start) / 1e6;
      double[] sorted = Arrays.copyOf(latencies, settled);
      Arrays.sort(sorted);
      return settled + " " + tookMs + " " + sorted[settled / 2] + " " + sorted[settled * 99 / 100] + " " + sorted[settled - 1];
    }

    private void send(int number, long issuedAt) {
      String path = prefix + number % znodes;
      long[] issued = {number, issuedAt};
      if (isRead || number % (readsPerWrite + 1) > 0) client.getData(path, false, (code, at, context, bytes, stat) -> processResult(code, at, context, stat), issued);
      else client.setData(path, data, -1, this, issued);
    }

    @Override
    public void processResult(int code, String path, Object context, org.apache.zookeeper.data.Stat stat) {
      long[] issued = (long[]) context;
      // A follower closes its connections during an election.
      if (code == Code.CONNECTIONLOSS.intValue()) {
        send((int) issued[0], issued[1]);
        return;
      }
      if (code != 0) throw new IllegalStateException("a request ended with " + code);
      if (settled == latencies.length) latencies = Arrays.copyOf(latencies, 2 * settled);
      latencies[settled++] = (System.nanoTime() - issued[1]) / 1e6;
      if (System.nanoTime() < end) send((int) issued[0] + 1, System.nanoTime());
      else if (open.decrementAndGet() == 0) done.countDown();
    }
  }
}
