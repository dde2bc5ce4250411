package picket.hadoop;

import java.io.Closeable;
import java.io.IOException;
import java.lang.ref.Cleaner;

/** One owner's claim on a native object. Any thread may close it at any time, and so does the garbage collector. */
final class Handle implements Closeable {
  interface Call<T> {
    T run(long address) throws IOException;
  }

  private static final Cleaner CLEANER = Cleaner.create();

  private final NativeObject object;
  private final Cleaner.Cleanable claim;
  private final String name;
  private final String whenClosed;
  private volatile boolean closed;

  /** Takes over one user of the object. */
  Handle(NativeObject object, String name, String whenClosed) {
    this.object = object;
    this.claim = CLEANER.register(this, object::release);
    this.name = name;
    this.whenClosed = whenClosed;
  }

  /** The address is valid until the call returns. */
  <T> T use(Call<T> call) throws IOException {
    Native.checkWaiting(this);
    return useEvenIfInterrupted(call);
  }

  <T> T useEvenIfInterrupted(Call<T> call) throws IOException {
    if (closed || !object.retain()) {
      throw closedException();
    }
    try {
      return call.run(object.address);
    } finally {
      object.release();
    }
  }

  void checkOpen() throws IOException {
    if (closed) {
      throw closedException();
    }
  }

  boolean isClosed() {
    return closed;
  }

  @Override
  public void close() {
    closed = true;
    claim.clean();
  }

  @Override
  public String toString() {
    return name;
  }

  private IOException closedException() {
    return new IOException(whenClosed + ": " + name);
  }
}
