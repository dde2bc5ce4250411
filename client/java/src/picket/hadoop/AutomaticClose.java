package picket.hadoop;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.security.PrivilegedAction;
import java.util.Collections;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.CommonConfigurationKeysPublic;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.RawLocalFileSystem;
import org.apache.hadoop.security.UserGroupInformation;

/**
 * Has Hadoop close a file system at exit, in {@code closeAll} and in {@code closeAllForUGI}, although it is not cached.
 * It is kept from being collected while it has an open output stream or a path to delete on exit.
 */
final class AutomaticClose {
  // Each class loader needs proxies of its own class.
  private static final String SCHEME = "picket-close-" + System.identityHashCode(Proxy.class);
  private static final String AT_EXIT = CommonConfigurationKeysPublic.FS_AUTOMATIC_CLOSE_KEY;

  /** Stands in Hadoop's cache for all of one user's file systems. Only its close is ever called. */
  private static final class Proxy extends RawLocalFileSystem {
    final Map<Object, ConnectedFileSystem> owners = new ConcurrentHashMap<>();
    final Set<ConnectedFileSystem> shared = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));
    final WorkingDirectories directories = new WorkingDirectories();
    volatile boolean closed;

    @Override
    public void initialize(URI name, Configuration configuration) {}

    @Override
    public void close() throws IOException {
      closed = true;
      super.close();
      Set<ConnectedFileSystem> all = new HashSet<>(owners.values());
      shared.forEach(all::add);
      OpenStreams.closeEach(all);
    }
  }

  private final ConnectedFileSystem files;
  private final UserGroupInformation user;
  private volatile Proxy proxy;

  AutomaticClose(ConnectedFileSystem files, UserGroupInformation user) {
    this.files = files;
    this.user = user;
  }

  /** For a result of FileSystem.get. Returns what it shares with the user's others. */
  WorkingDirectories share() {
    Proxy own = proxy();
    own.shared.add(files);
    own.owners.put(files.getUri(), files);  // the newest keeps the connection open for the next
    return own.directories;
  }

  /** {@code reason} is an output stream or a qualified path. Returns the file system that had it before, or null. */
  ConnectedFileSystem add(Object reason) {
    return proxy().owners.put(reason, files);
  }

  /** Returns that file system of the user which had added it, or null. */
  ConnectedFileSystem remove(Object reason) {
    return proxy().owners.remove(reason);
  }

  /** False unless this file system had added it. It must not wait for Hadoop's cache, which may wait for the caller. */
  boolean removeOwn(Object reason) {
    return proxy != null && proxy.owners.remove(reason, files);
  }

  void removeAllOwn() {
    if (proxy != null) {
      proxy.owners.values().removeIf(owner -> owner == files);
      proxy.shared.remove(files);
    }
  }

  private Proxy proxy() {
    if (proxy == null || proxy.closed) {
      proxy = user.doAs((PrivilegedAction<Proxy>) this::findProxy);
    }
    return proxy;
  }

  private Proxy findProxy() {
    boolean atExit = files.getConf().getBoolean(AT_EXIT, true);
    Configuration configuration = new Configuration(false);
    configuration.setClassLoader(Proxy.class.getClassLoader());
    configuration.set("fs." + SCHEME + ".impl", Proxy.class.getName());
    configuration.setBoolean(AT_EXIT, atExit);
    try {
      return (Proxy) FileSystem.get(URI.create(SCHEME + "://" + atExit), configuration);
    } catch (IOException e) {
      throw new UncheckedIOException(e);  // a Proxy does no I/O
    }
  }
}
