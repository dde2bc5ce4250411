package picket.hadoop;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.apache.hadoop.hdfs.protocol.AlreadyBeingCreatedException;
import org.apache.hadoop.ipc.RemoteException;

/**
 * The functions of jni/natives.cc, and what they call back.
 *
 * <p>They check nothing: an address must come from {@link Handle#use}, and a range must lie inside its array or buffer.
 * A call that waits ends with an exception once its thread is interrupted or {@code handle}, which may be null, is
 * closed. What it has asked of the cluster may still happen.
 */
final class Native {
  private Native() {}

  /** Gives another class loader's copy of this class its functions. */
  static native void bind(Handle handle, Class<?> natives);

  /** Returns a session, which must be freed. */
  static native long connect(Handle handle, byte[] settings) throws IOException;

  static native byte[] call(Handle handle, long session, byte[] request) throws IOException;

  /** Returns an input, which must be opened before any other use, and freed. It keeps the session alive. */
  static native long newInput(Handle handle, long session) throws IOException;

  static native byte[] openInput(Handle handle, long input, byte[] request) throws IOException;

  /** Into {@code array}, or into {@code direct} if that is null. Returns 0 at the end of the file. */
  static native int read(Handle handle, long input, boolean sequential, long position, byte[] array,
      ByteBuffer direct, int offset, int size) throws IOException;

  static native long length(Handle handle, long input) throws IOException;

  static native void unbuffer(Handle handle, long input) throws IOException;

  /** As {@link #newInput}. */
  static native long newOutput(Handle handle, long session) throws IOException;

  static native byte[] openOutput(Handle handle, long output, byte[] request) throws IOException;

  static native void write(Handle handle, long output, byte[] array, int offset, int size, int then) throws IOException;

  static native void free(Handle handle, long address);

  /** The interrupt stays set, as with HDFS. */
  static void checkWaiting(Handle handle) throws IOException {
    if (handle != null) {
      handle.checkOpen();
    }
    if (Thread.currentThread().isInterrupted()) {
      throw new InterruptedIOException((handle == null ? "connecting" : handle) + ": the thread was interrupted");
    }
  }

  /** Only Java's own copy turns memory that has gone, such as that of a truncated mapped file, into an exception. */
  private static void copy(ByteBuffer from, ByteBuffer direct, int offset) {
    direct.duplicate().position(offset).put(from);
  }

  /** As with HDFS, a class that the client lacks, or that is no IOException, stays inside a RemoteException. */
  private static void throwException(byte[] className, byte[] message) throws IOException {
    RemoteException remote =
        new RemoteException(new String(className, StandardCharsets.UTF_8), new String(message, StandardCharsets.UTF_8));
    // HDFS's client never unwraps this one, so that is where applications look for it.
    boolean wrapped = remote.getClassName().equals(AlreadyBeingCreatedException.class.getName());
    throw wrapped ? remote : remote.unwrapRemoteException();
  }
}
