package picket.hadoop;

import java.util.concurrent.atomic.AtomicInteger;

/** A native session or stream, freed when its last handle and its last call have let go. It starts with one user. */
final class NativeObject {
  final long address;
  private final AtomicInteger users = new AtomicInteger(1);

  NativeObject(long address) {
    this.address = address;
  }

  /** False if it has been freed. */
  boolean retain() {
    return users.getAndUpdate(count -> count == 0 ? 0 : count + 1) > 0;
  }

  void release() {
    if (users.decrementAndGet() == 0) {
      Native.free(null, address);
    }
  }

  boolean isFreed() {
    return users.get() == 0;
  }
}
