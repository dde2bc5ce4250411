package picket.hadoop;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ReadOnlyBufferException;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.hadoop.fs.FSExceptionMessages;
import org.apache.hadoop.fs.Path;

/** A file that is open for reading. Sequential reads and unbuffer are for one thread at a time. */
final class InputFile {
  final Handle handle;
  final Statuses.Plain status;
  private final AtomicLong knownLength;
  private final boolean growing;

  private InputFile(Handle handle, Path path, Reply opened) {
    this.handle = handle;
    this.status = Statuses.status(opened, path);
    this.knownLength = new AtomicLong(opened.number());
    this.growing = opened.flag();
  }

  /** The path must be qualified. */
  static InputFile open(Session session, Path path) throws IOException {
    byte[] request = Request.of("open", path.toUri().getPath());
    NativeObject object = new NativeObject(session.handle.use(address -> Native.newInput(null, address)));
    Handle handle = new Handle(object, path.toString(), FSExceptionMessages.STREAM_IS_CLOSED);
    try {
      byte[] opened = handle.use(input -> Native.openInput(session.handle, input, request));
      return new InputFile(handle, path, new Reply(opened));
    } catch (IOException e) {
      handle.close();
      throw e;
    }
  }

  long knownLength() {
    return knownLength.get();
  }

  /** Asks the cluster only if the file is being written and {@code wanted} is beyond what is known. */
  long lengthUpTo(long wanted) throws IOException {
    if (!growing || wanted <= knownLength()) {
      return knownLength();
    }
    return knownLength.accumulateAndGet(handle.use(input -> Native.length(handle, input)), Math::max);
  }

  /** Reads at least one byte and advances the buffer, or returns -1 at the end. The buffer must have room. */
  int read(long position, ByteBuffer into, boolean sequential) throws IOException {
    if (into.isReadOnly()) {
      throw new ReadOnlyBufferException();
    }
    handle.checkOpen();
    if (position >= knownLength() && position >= lengthUpTo(Long.MAX_VALUE)) {
      return -1;
    }
    int size = into.remaining();
    // Another thread may move the buffer's position, and the native code trusts this range.
    int begin = Objects.checkFromIndexSize(into.position(), size, into.capacity());
    byte[] array = into.isDirect() ? null : into.array();
    int offset = array == null ? begin : into.arrayOffset() + begin;
    int count = handle.use(input -> Native.read(handle, input, sequential, position, array, into, offset, size));
    knownLength.accumulateAndGet(position + count, Math::max);
    into.position(begin + count);
    return count > 0 ? count : -1;
  }

  void unbuffer() throws IOException {
    handle.use(input -> {
      Native.unbuffer(handle, input);
      return null;
    });
  }

  void close() {
    handle.close();
  }
}
