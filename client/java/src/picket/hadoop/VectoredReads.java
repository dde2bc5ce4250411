package picket.hadoop;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import org.apache.hadoop.fs.ByteBufferPositionedReadable;
import org.apache.hadoop.fs.FileRange;
import org.apache.hadoop.util.Daemon;

/** Reads the ranges of a vectored read side by side, each straight into its own buffer. */
final class VectoredReads {
  private static final int MAX_THREADS = 16;
  private static final int MAX_QUEUED = 1024;  // further ranges are read by the caller
  private static final Executor THREADS = threads();

  private VectoredReads() {}

  /** Allocates in the calling thread, because an allocator need not be thread-safe. */
  static void start(ByteBufferPositionedReadable stream, List<? extends FileRange> ranges,
      IntFunction<ByteBuffer> allocate, Consumer<ByteBuffer> release) throws EOFException {
    for (FileRange range : checkAndSort(stream, ranges)) {
      ByteBuffer into = allocate.apply(range.getLength());
      CompletableFuture<ByteBuffer> data = new CompletableFuture<>();
      range.setData(data);
      THREADS.execute(() -> read(stream, range, into, data, release));
    }
  }

  // VectoredReadUtils is private to Hadoop, and its methods differ from release to release.
  private static List<FileRange> checkAndSort(Object stream, List<? extends FileRange> ranges) throws EOFException {
    List<FileRange> sorted = new ArrayList<>(ranges);
    sorted.sort(Comparator.comparingLong(FileRange::getOffset));
    FileRange previous = null;
    for (FileRange range : sorted) {
      if (range.getLength() < 0) {
        throw new IllegalArgumentException("length is negative in " + range + " of " + stream);
      }
      if (range.getOffset() < 0) {
        throw new EOFException("position is negative in " + range + " of " + stream);
      }
      if (previous != null && range.getOffset() - previous.getOffset() < previous.getLength()) {
        throw new IllegalArgumentException("Overlapping ranges " + previous + " and " + range + " of " + stream);
      }
      previous = range;
    }
    return sorted;
  }

  private static void read(ByteBufferPositionedReadable stream, FileRange range, ByteBuffer into,
      CompletableFuture<ByteBuffer> data, Consumer<ByteBuffer> release) {
    try {
      stream.readFully(range.getOffset(), into.clear().limit(range.getLength()));  // a pool's buffer may be larger
      data.complete(into.flip());
    } catch (IOException | RuntimeException | Error e) {
      try {
        release.accept(into);
      } finally {
        data.completeExceptionally(e);
      }
    }
  }

  private static Executor threads() {
    ThreadPoolExecutor threads = new ThreadPoolExecutor(MAX_THREADS, MAX_THREADS, 1, TimeUnit.MINUTES,
        new LinkedBlockingQueue<>(MAX_QUEUED), new Daemon.DaemonFactory(), new ThreadPoolExecutor.CallerRunsPolicy());
    threads.allowCoreThreadTimeOut(true);
    return threads;
  }
}
