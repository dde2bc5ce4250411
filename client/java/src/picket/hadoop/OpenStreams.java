package picket.hadoop;

import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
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
  private final AutomaticClose automaticClose;
  private boolean closed;

  OpenStreams(AutomaticClose automaticClose) {
    this.automaticClose = automaticClose;
  }

  /** Closes the stream and throws if the file system was closed while the stream was opened. */
  void add(Closeable stream) throws IOException {
    if (stream instanceof PicketOutputStream) {
      automaticClose.add(stream);
    }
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
    automaticClose.removeOwn(stream);
  }

  void closeAll() throws IOException {
    List<Closeable> streams = new ArrayList<>();
    synchronized (this) {
      closed = true;
      streams.addAll(inputs);
      streams.addAll(outputs);
    }
    closeEach(streams);
  }

  static void closeEach(Collection<? extends Closeable> all) throws IOException {
    List<IOException> failures = new ArrayList<>();
    for (Closeable each : all) {
      try {
        each.close();
      } catch (IOException e) {
        failures.add(e);
      }
    }
    if (!failures.isEmpty()) {
      throw MultipleIOException.createIOException(failures);
    }
  }
}
