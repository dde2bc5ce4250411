package picket.hadoop;

import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;
import org.apache.hadoop.io.MultipleIOException;

/** The streams that close with their file system. A forgotten input may be collected; an output has bytes to save. */
final class OpenStreams {
  private final Set<Closeable> inputs = Collections.newSetFromMap(new WeakHashMap<>());
  private final Set<Closeable> outputs = new HashSet<>();
  private boolean closed;

  /** Closes the stream and throws if the file system was closed while the stream was opened. */
  void add(Closeable stream) throws IOException {
    synchronized (this) {
      if (!closed) {
        (stream instanceof PicketOutputStream ? outputs : inputs).add(stream);
        return;
      }
    }
    stream.close();
    throw new IOException("Filesystem closed while it opened " + stream);
  }

  synchronized void remove(Closeable stream) {
    inputs.remove(stream);
    outputs.remove(stream);
  }

  void closeAll() throws IOException {
    List<Closeable> streams = new ArrayList<>();
    synchronized (this) {
      closed = true;
      streams.addAll(inputs);
      streams.addAll(outputs);
    }
    List<IOException> failures = new ArrayList<>();
    for (Closeable stream : streams) {
      try {
        stream.close();
      } catch (IOException e) {
        failures.add(e);
      }
    }
    if (!failures.isEmpty()) {
      throw MultipleIOException.createIOException(failures);
    }
  }
}
