package picket.hadoop;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import org.apache.hadoop.fs.FsServerDefaults;
import org.apache.hadoop.util.DataChecksum;

/**
 * A file system's claim on a connection to the cluster. Thread-safe.
 *
 * <p>File systems with equal settings share the connection: each FileSystem.get makes one, and few are closed.
 */
final class Session {
  /** What the master has said at the start. */
  private static final class Connection {
    final NativeObject object;
    final String user;
    final FsServerDefaults defaults;

    Connection(NativeObject object, Reply reply) {
      this.object = object;
      this.user = reply.text();
      this.defaults = new FsServerDefaults(reply.number(), reply.integer(), reply.integer(), (short) reply.number(),
          reply.integer(), false, 0, DataChecksum.Type.CRC32C, "", (byte) reply.number());
    }
  }

  private static final String CLOSED = "Filesystem closed";
  private static final Map<ByteBuffer, Connection> SHARED = new HashMap<>();

  final Handle handle;
  private final Connection connection;

  private Session(Handle handle, Connection connection) {
    this.handle = handle;
    this.connection = connection;
  }

  static Session open(String name, byte[] settings) throws IOException {
    ByteBuffer key = ByteBuffer.wrap(settings);
    synchronized (SHARED) {
      SHARED.values().removeIf(connection -> connection.object.isFreed());
      Connection known = SHARED.get(key);
      if (known != null && known.object.retain()) {
        return new Session(new Handle(known.object, name, CLOSED), known);
      }
    }
    // Without the lock: a cluster that is down must not hold up the others.
    Session session = connect(name, settings);
    synchronized (SHARED) {
      SHARED.put(key, session.connection);
    }
    return session;
  }

  private static Session connect(String name, byte[] settings) throws IOException {
    NativeLibrary.load();
    NativeObject object = new NativeObject(Native.connect(null, settings));
    Handle handle = new Handle(object, name, CLOSED);
    try {
      return new Session(handle, new Connection(object, call(handle, Request.of("getServerDefaults", "/"))));
    } catch (IOException e) {
      handle.close();
      throw e;
    }
  }

  /** Performs an operation of jni/operations.cc. */
  Reply call(String operation, String path, Object... arguments) throws IOException {
    return call(handle, Request.of(operation, path, arguments));
  }

  private static Reply call(Handle handle, byte[] request) throws IOException {
    return new Reply(handle.use(session -> Native.call(handle, session, request)));
  }

  /** As whom the cluster sees it. With a user's certificate, that is not Hadoop's user. */
  String user() {
    return connection.user;
  }

  FsServerDefaults defaults() {
    return connection.defaults;
  }
}
