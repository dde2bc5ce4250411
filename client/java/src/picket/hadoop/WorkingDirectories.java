package picket.hadoop;

import java.lang.ref.WeakReference;
import java.net.URI;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;

/**
 * The working directories of one user's jobs. The results of FileSystem.get with one URI and the same locks share
 * theirs, as if they were one cached object. Thread-safe.
 */
final class WorkingDirectories {
  final class Entry {
    private final URI uri;
    private final Object key;
    private WeakReference<Configuration> setWith;
    private volatile Path path;

    private Entry(URI uri, Object key) {
      this.uri = uri;
      this.key = key;
    }

    /** Null until it is set. */
    Path get() {
      return path;
    }

    void set(Path directory, Configuration configuration) {
      synchronized (WorkingDirectories.this) {
        path = directory;
        setWith = new WeakReference<>(configuration);
        if (lookUp(key) == this) {
          changed.add(this);
        }
      }
    }

    /** File systems that have it keep it, and later ones start in the home directory. */
    void forget() {
      synchronized (WorkingDirectories.this) {
        if (changed.remove(this)) {
          entries.remove(key);
        }
      }
    }
  }

  // An entry lives while a file system has it, or from a change until a close.
  private final Map<Object, WeakReference<Entry>> entries = new WeakHashMap<>();
  private final Set<Entry> changed = new LinkedHashSet<>();

  synchronized Entry find(URI uri, Set<String> sequencers, Configuration configuration) {
    Object key = List.of(uri, sequencers);
    Entry entry = lookUp(key);
    if (entry == null) {
      entry = new Entry(uri, key);
      entries.remove(key);  // put would keep the old key object
      entries.put(key, new WeakReference<>(entry));
      entry.path = setEarlier(uri, configuration);
    }
    return entry;
  }

  /** A job that adds a sequencer to its configuration stays where it is. */
  private Path setEarlier(URI uri, Configuration configuration) {
    Path last = null;
    for (Entry entry : changed) {
      if (entry.uri.equals(uri) && entry.setWith.get() == configuration) {
        last = entry.path;
      }
    }
    return last;
  }

  private Entry lookUp(Object key) {
    WeakReference<Entry> known = entries.get(key);
    return known == null ? null : known.get();
  }
}
