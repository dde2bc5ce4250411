package picket.hadoop;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.ClosedChannelException;
import java.util.Objects;
import org.apache.hadoop.fs.FSExceptionMessages;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.StreamCapabilities;
import org.apache.hadoop.fs.Syncable;
import org.apache.hadoop.fs.impl.StoreImplementationUtils;

/**
 * Thread-safe. As with HDFS, {@code flush} promises nothing, and {@code close} waits for a running call.
 *
 * <p>A call that fails may have taken a part of its bytes, so every later one fails too. The file then has a prefix of
 * what was written, and {@code close} still releases it if it can.
 */
final class PicketOutputStream extends OutputStream implements Syncable, StreamCapabilities {
  /** What follows a write, in the order of Output::Then. */
  private enum Then { NOTHING, FLUSH, SYNC, SYNC_AND_PUBLISH_LENGTH, CLOSE }

  // Smaller writes share one crossing of JNI with each other, and with their flush or close.
  private static final int BUFFER_BYTES = 8 << 10;

  final long startPosition;
  private final Handle handle;
  private final OpenStreams streams;
  private final Then sync;
  private final byte[] buffer = new byte[BUFFER_BYTES];
  private int buffered;
  private Throwable failure;

  /** {@code request} creates or appends to the file. */
  PicketOutputStream(Session session, Path path, byte[] request, OpenStreams streams, boolean hsyncUpdatesLength)
      throws IOException {
    NativeObject object = new NativeObject(session.handle.use(address -> Native.newOutput(null, address)));
    this.handle = new Handle(object, path.toString(), FSExceptionMessages.STREAM_IS_CLOSED);
    this.streams = streams;
    this.sync = hsyncUpdatesLength ? Then.SYNC_AND_PUBLISH_LENGTH : Then.SYNC;
    try {
      startPosition = new Reply(handle.use(output -> Native.openOutput(session.handle, output, request))).number();
    } catch (IOException e) {
      handle.close();
      throw e;
    }
  }

  @Override
  public synchronized void write(int value) throws IOException {
    makeRoom(1);
    buffer[buffered++] = (byte) value;
  }

  @Override
  public synchronized void write(byte[] bytes, int offset, int size) throws IOException {
    Objects.checkFromIndexSize(offset, size, bytes.length);
    makeRoom(size);
    if (size > BUFFER_BYTES) {
      Native.checkWaiting(handle);
      send(bytes, offset, size, Then.NOTHING);
    } else {
      System.arraycopy(bytes, offset, buffer, buffered, size);
      buffered += size;
    }
  }

  @Override
  public synchronized void hflush() throws IOException {
    drain(Then.FLUSH);
  }

  @Override
  public synchronized void hsync() throws IOException {
    drain(sync);
  }

  /** Also in an interrupted thread, so that a cancelled task does not leave its file open. */
  @Override
  public synchronized void close() throws IOException {
    if (handle.isClosed()) {
      return;
    }
    try {
      send(buffer, 0, buffered, Then.CLOSE);
    } finally {
      handle.close();
      streams.remove(this);
    }
    checkIntact();
  }

  @Override
  public boolean hasCapability(String capability) {
    return StoreImplementationUtils.isProbeForSyncable(capability);
  }

  @Override
  public String toString() {
    return handle.toString();
  }

  private void makeRoom(int size) throws IOException {
    checkWritable();
    if (buffered > 0 && size > BUFFER_BYTES - buffered) {
      drain(Then.NOTHING);
    }
  }

  private void drain(Then then) throws IOException {
    checkWritable();
    Native.checkWaiting(handle);
    int size = buffered;
    buffered = 0;
    send(buffer, 0, size, then);
  }

  private void send(byte[] bytes, int offset, int size, Then then) throws IOException {
    try {
      handle.useEvenIfInterrupted(output -> {
        Native.write(handle, output, bytes, offset, size, then.ordinal());
        return null;
      });
    } catch (IOException | RuntimeException | Error e) {
      failure = e;
      throw e;
    }
  }

  private void checkWritable() throws IOException {
    if (handle.isClosed()) {
      IOException closed = new ClosedChannelException();  // HDFS's class, which takes no message
      closed.initCause(new IOException(FSExceptionMessages.STREAM_IS_CLOSED + ": " + this));
      throw closed;
    }
    checkIntact();
  }

  // A new exception each time: try-with-resources cannot add one to itself.
  private void checkIntact() throws IOException {
    if (failure != null) {
      throw new IOException(this + " is incomplete, because an earlier call failed: " + failure.getMessage(), failure);
    }
  }
}
