package picket.hadoop;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import org.apache.hadoop.fs.ByteBufferPositionedReadable;
import org.apache.hadoop.fs.ByteBufferReadable;
import org.apache.hadoop.fs.CanUnbuffer;
import org.apache.hadoop.fs.FSExceptionMessages;
import org.apache.hadoop.fs.FSInputStream;
import org.apache.hadoop.fs.FileRange;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.StreamCapabilities;

/** Thread-safe. Positional reads run side by side, and a close waits for no read: it makes them fail. */
final class PicketInputStream extends FSInputStream
    implements ByteBufferReadable, ByteBufferPositionedReadable, CanUnbuffer, StreamCapabilities {
  // Smaller reads share one crossing of JNI. Larger ones go straight into the caller's memory.
  private static final int BUFFER_BYTES = 4 << 10;
  private static final Set<String> CAPABILITIES = Set.of(READBYTEBUFFER, PREADBYTEBUFFER, UNBUFFER, VECTOREDIO);
  private static final ByteBuffer NO_BUFFER = ByteBuffer.allocate(0);

  private final InputFile file;
  private final OpenStreams streams;
  private final FileSystem.Statistics statistics;
  private ByteBuffer buffer = NO_BUFFER;  // its remaining bytes are those at `position`
  private long position;

  PicketInputStream(InputFile file, OpenStreams streams, FileSystem.Statistics statistics) {
    this.file = file;
    this.streams = streams;
    this.statistics = statistics;
  }

  @Override
  public synchronized int read() throws IOException {
    if (!fillBuffer()) {
      return -1;
    }
    position++;
    statistics.incrementBytesRead(1);
    return buffer.get() & 0xff;
  }

  @Override
  public int read(byte[] into, int offset, int size) throws IOException {
    validatePositionedReadArgs(0, into, offset, size);
    return read(ByteBuffer.wrap(into, offset, size));
  }

  @Override
  public synchronized int read(ByteBuffer into) throws IOException {
    file.handle.checkOpen();
    if (!into.hasRemaining()) {
      return 0;
    }
    boolean buffered = buffer.hasRemaining() || into.remaining() < BUFFER_BYTES;
    int count = buffered ? readBuffered(into) : file.read(position, into, true);
    if (count > 0) {
      position += count;
      statistics.incrementBytesRead(count);
    }
    return count;
  }

  private int readBuffered(ByteBuffer into) throws IOException {
    if (!fillBuffer()) {
      return -1;
    }
    int count = Math.min(into.remaining(), buffer.remaining());
    into.put(buffer.array(), buffer.position(), count);
    buffer.position(buffer.position() + count);
    return count;
  }

  /** False at the end of the file. */
  private boolean fillBuffer() throws IOException {
    file.handle.checkOpen();
    if (buffer.hasRemaining()) {
      return true;
    }
    buffer = buffer == NO_BUFFER ? ByteBuffer.allocate(BUFFER_BYTES) : buffer.clear();
    try {
      return file.read(position, buffer, true) > 0;
    } finally {
      buffer.flip();
    }
  }

  @Override
  public int read(long at, byte[] into, int offset, int size) throws IOException {
    validatePositionedReadArgs(at, into, offset, size);
    return read(at, ByteBuffer.wrap(into, offset, size));
  }

  @Override
  public int read(long at, ByteBuffer into) throws IOException {
    if (at < 0) {
      throw new EOFException("position is negative: " + at + " in " + this);
    }
    // As with HDFS, only the end of the file makes it short.
    int total = 0;
    while (into.hasRemaining()) {
      int count = file.read(at + total, into, false);
      if (count < 0) {
        return total > 0 ? total : -1;
      }
      total += count;
      statistics.incrementBytesRead(count);
    }
    return total;
  }

  @Override
  public void readFully(long at, ByteBuffer into) throws IOException {
    long end = at + Math.max(read(at, into), 0);
    if (into.hasRemaining()) {
      throw new EOFException(FSExceptionMessages.EOF_IN_READ_FULLY + " " + this + " has no byte at " + end);
    }
  }

  @Override
  public void readVectored(List<? extends FileRange> ranges, IntFunction<ByteBuffer> allocate) throws IOException {
    readVectored(ranges, allocate, unused -> { });
  }

  @Override
  public void readVectored(List<? extends FileRange> ranges, IntFunction<ByteBuffer> allocate,
      Consumer<ByteBuffer> release) throws IOException {
    Native.checkWaiting(file.handle);
    VectoredReads.start(this, ranges, Objects.requireNonNull(allocate), Objects.requireNonNull(release));
  }

  @Override
  public synchronized void seek(long target) throws IOException {
    file.handle.checkOpen();
    if (target < 0) {
      throw new EOFException(FSExceptionMessages.NEGATIVE_SEEK + ": " + target + " in " + this);
    }
    if (target > file.lengthUpTo(target)) {
      throw new EOFException("Cannot seek after EOF: " + this + " has " + file.knownLength() + " bytes, not " + target);
    }
    if (target >= position && target - position < buffer.remaining()) {
      buffer.position(buffer.position() + (int) (target - position));
    } else if (buffer != NO_BUFFER) {
      buffer.limit(0);
    }
    position = target;
  }

  @Override
  public synchronized long skip(long count) throws IOException {
    long wanted = position + Math.min(Math.max(count, 0), Long.MAX_VALUE - position);
    long skipped = Math.min(wanted, file.lengthUpTo(wanted)) - position;
    seek(position + skipped);
    return skipped;
  }

  @Override
  public synchronized long getPos() {
    return position;
  }

  @Override
  public synchronized int available() throws IOException {
    file.handle.checkOpen();
    return (int) Math.min(file.knownLength() - position, Integer.MAX_VALUE);
  }

  /** A read has tried every replica already. */
  @Override
  public boolean seekToNewSource(long target) {
    return false;
  }

  @Override
  public synchronized void unbuffer() {
    buffer = NO_BUFFER;
    try {
      file.unbuffer();
    } catch (IOException e) {
      // The stream is closed or the thread interrupted, which the next read reports.
    }
  }

  @Override
  public boolean hasCapability(String capability) {
    return CAPABILITIES.contains(capability.toLowerCase(Locale.ROOT));
  }

  @Override
  public void close() {
    file.close();
    streams.remove(this);
  }

  @Override
  public String toString() {
    return file.handle.toString();
  }
}
