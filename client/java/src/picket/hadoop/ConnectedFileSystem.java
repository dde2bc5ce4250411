package picket.hadoop;

import java.io.Closeable;
import java.io.IOException;
import java.net.URI;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FsServerDefaults;
import org.apache.hadoop.fs.FsStatus;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.DFSUtilClient;
import org.apache.hadoop.security.AccessControlException;
import org.apache.hadoop.security.UserGroupInformation;

/** The part of {@link PicketFileSystem} that knows the cluster and the user, and resolves paths. */
abstract class ConnectedFileSystem extends FileSystem {
  static final String SCHEME = "picket";

  OpenStreams streams;
  private AutomaticClose automaticClose;
  private URI uri;
  private Sessions sessions;
  private Path home;
  private volatile boolean shares;
  private volatile WorkingDirectories.Entry workingDirectory;

  @Override
  public void initialize(URI name, Configuration configuration) throws IOException {
    super.initialize(name, configuration);
    setConf(configuration);
    uri = URI.create(SCHEME + "://" + (name.getRawAuthority() == null ? "/" : name.getRawAuthority()));
    UserGroupInformation user = UserGroupInformation.getCurrentUser();
    automaticClose = new AutomaticClose(this, user);
    streams = new OpenStreams(automaticClose);
    String locks = locksInName(user);
    String plainName = user.getShortUserName().replace(locks, "");
    Origin origin = Origin.of(configuration);
    if (origin == Origin.CACHED) {
      CacheBypass.install();
    }
    sessions = new Sessions(uri, configuration, plainName + locks + locksInName(user.getRealUser()));
    Session session = sessions.first;
    // A service would otherwise lend its own rights to whoever it acts for.
    if (user.getRealUser() != null && !session.user().equals(plainName)) {
      sessions.close();
      throw new AccessControlException(uri + ": the certificate of user " + session.user() + " cannot act for "
          + plainName + "; set fs.picket.credentials to those of a host that may");
    }
    home = getHomeDirectory();
    shares = origin != Origin.PRIVATE;
    // Sharing enters Hadoop's cache, which deadlocks if too many threads do that from inside it.
    if (origin != Origin.CACHED) {
      workingDirectory();
    }
  }

  private WorkingDirectories.Entry workingDirectory() {
    if (workingDirectory == null) {
      WorkingDirectories all = shares ? automaticClose.share() : new WorkingDirectories();
      workingDirectory = all.find(uri, sessions.firstSequencers, getConf());
    }
    return workingDirectory;
  }

  /** The end of a name such as ann+SEQUENCER, which fences hdfs:// and must not leave picket:// unfenced. */
  private static String locksInName(UserGroupInformation user) {
    int at = user == null ? -1 : user.getShortUserName().indexOf("+picket1.");
    return at < 0 ? "" : user.getShortUserName().substring(at);
  }

  /** Closes the open streams first, as HDFS does. Other calls that wait in other threads fail. */
  @Override
  public void close() throws IOException {
    if (sessions == null) {
      return;
    }
    shares = false;
    workingDirectory().forget();
    automaticClose.removeAllOwn();
    Sessions connections = sessions;
    Closeable deleteOnExit = super::close;
    try (connections; deleteOnExit) {
      streams.closeAll();
    }
  }

  @Override
  public boolean deleteOnExit(Path path) throws IOException {
    Path resolved = resolve(path);
    if (!super.deleteOnExit(resolved)) {
      return false;
    }
    ConnectedFileSystem earlier = automaticClose.add(resolved);
    if (earlier != null && earlier != this) {
      earlier.unmark(resolved);
    }
    return true;
  }

  /** Programs expect a later FileSystem.get to return the file system that has marked the path. */
  @Override
  public boolean cancelDeleteOnExit(Path path) {
    Path resolved = resolve(path);
    ConnectedFileSystem owner = automaticClose.remove(resolved);
    return owner != null && owner.unmark(resolved);
  }

  /** The mark of a deleted path would keep this file system and its connection until the JVM exits. */
  void noteDeleted(Path path) {
    Path resolved = resolve(path);
    if (automaticClose.removeOwn(resolved)) {
      unmark(resolved);
    }
  }

  private boolean unmark(Path resolved) {
    return super.cancelDeleteOnExit(resolved);
  }

  /** For reads, which no lock fences. */
  Session session() {
    return sessions().first;
  }

  Session fencedSession() throws IOException {
    return sessions().fencedBy(getConf());
  }

  private Sessions sessions() {
    if (sessions == null) {
      throw new IllegalStateException("this file system is not initialised; get one from FileSystem.get");
    }
    if (shares) {
      workingDirectory();
    }
    return sessions;
  }

  /** The qualified path, which must belong to this file system and be valid in HDFS. */
  Path resolve(Path path) {
    Path qualified = makeQualified(path);
    validName(qualified);
    return qualified;
  }

  /** The path within the cluster. Qualifying would build and parse a URI, which an absolute path does not need. */
  String nameOf(Path path) {
    checkPath(path);
    return validName(path.isUriPathAbsolute() ? path : makeQualified(path));
  }

  private static String validName(Path absolute) {
    String name = absolute.toUri().getPath();
    if (!DFSUtilClient.isValidName(name)) {
      throw new IllegalArgumentException("Pathname " + name + " is not a valid DFS filename: no name in it may have a "
          + "colon, or be . or ..");
    }
    return name;
  }

  Reply ask(String operation, Path path, Object... arguments) throws IOException {
    statistics.incrementReadOps(1);
    return session().call(operation, nameOf(path), arguments);
  }

  Reply change(String operation, Path path, Object... arguments) throws IOException {
    statistics.incrementWriteOps(1);
    return fencedSession().call(operation, nameOf(path), arguments);
  }

  @Override
  public String getScheme() {
    return SCHEME;
  }

  @Override
  public URI getUri() {
    return uri;
  }

  /** There are no delegation tokens to collect: certificates take their place. */
  @Override
  public String getCanonicalServiceName() {
    return null;
  }

  @Override
  public Path getHomeDirectory() {
    String homes = getConf().get("dfs.user.home.dir.prefix", "/user");
    return new Path(SCHEME, uri.getAuthority(), homes + "/" + session().user());
  }

  @Override
  public Path getWorkingDirectory() {
    Path changed = home == null ? null : workingDirectory().get();
    return changed != null ? changed : home;
  }

  @Override
  public void setWorkingDirectory(Path directory) {
    Path resolved = resolve(directory);
    workingDirectory().set(resolved, getConf());
  }

  @Deprecated
  @Override
  public FsServerDefaults getServerDefaults() {
    return session().defaults();
  }

  @Deprecated
  @Override
  public long getDefaultBlockSize() {
    return getConf().getLongBytes("dfs.blocksize", session().defaults().getBlockSize());
  }

  @Deprecated
  @Override
  public short getDefaultReplication() {
    return (short) getConf().getInt("dfs.replication", session().defaults().getReplication());
  }

  @Override
  public FsStatus getStatus(Path ignored) throws IOException {
    Reply reply = ask("getFsStats", new Path("/"));
    return new FsStatus(reply.number(), reply.number(), reply.number());
  }

  /** Every read is up to date already. */
  @Override
  public void msync() throws IOException {
    session().handle.checkOpen();
  }
}
