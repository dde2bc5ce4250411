package picket.hadoop;

import java.io.Closeable;
import java.io.IOException;
import java.net.URI;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.hadoop.conf.Configuration;

/**
 * The sessions of one file system: the first, and another whenever its configuration gains a sequencer. Thread-safe.
 *
 * <p>It never drops a sequencer. A job whose configuration is reused would otherwise go on under its successor's lock.
 */
final class Sessions implements Closeable {
  final Session first;
  final Set<String> firstSequencers;
  private final URI uri;
  private final Object settings;
  private final List<Session> all = new CopyOnWriteArrayList<>();  // bounded by the library's limit on locks
  private volatile Set<String> sequencers;  // of the last session

  Sessions(URI uri, Configuration configuration, String user) throws IOException {
    Settings given = new Settings(uri, configuration);
    this.uri = uri;
    this.settings = given.forSession(user);
    this.firstSequencers = new TreeSet<>(given.sequencers());
    this.first = open(firstSequencers);
  }

  /** The session for a change: it is under every lock that the configuration names, or has named. */
  Session fencedBy(Configuration configuration) throws IOException {
    List<String> named = new Settings(uri, configuration).sequencers();
    if (!sequencers.containsAll(named)) {
      add(named);
    }
    return all.get(all.size() - 1);
  }

  private synchronized void add(List<String> named) throws IOException {
    Set<String> more = new TreeSet<>(sequencers);
    if (more.addAll(named)) {
      first.handle.checkOpen();
      open(more);
      if (first.handle.isClosed()) {
        close();
      }
    }
  }

  private Session open(Set<String> locks) throws IOException {
    Session session = Session.open(uri.toString(), Request.of(settings, List.copyOf(locks)));
    all.add(session);
    sequencers = locks;
    return session;
  }

  @Override
  public void close() {
    first.handle.close();  // before the list is read, so that add sees it or is seen
    all.forEach(session -> session.handle.close());
  }
}
