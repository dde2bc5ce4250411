package picket.hadoop;

import java.io.IOException;
import java.net.URI;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.function.BiFunction;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.LocatedFileStatus;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.RemoteIterator;

/** The entries of a directory, or a file itself, fetched a page at a time. A missing path fails at once. */
final class Listing<T extends FileStatus> implements RemoteIterator<T> {
  private final Session session;
  private final URI directory;
  private final boolean located;
  private final BiFunction<Reply, Path, T> decoder;
  private Iterator<T> page;
  private String lastName = "";
  private boolean more;

  private Listing(Session session, Path directory, boolean located, BiFunction<Reply, Path, T> decoder)
      throws IOException {
    this.session = session;
    this.directory = directory.toUri();
    this.located = located;
    this.decoder = decoder;
    fetch();
  }

  /** The path must be qualified. */
  static Listing<FileStatus> plain(Session session, Path directory) throws IOException {
    return new Listing<>(session, directory, false, Statuses::listedStatus);
  }

  static Listing<LocatedFileStatus> located(Session session, Path directory) throws IOException {
    return new Listing<>(session, directory, true, Statuses::locatedStatus);
  }

  @Override
  public boolean hasNext() throws IOException {
    while (!page.hasNext() && more) {
      fetch();
    }
    return page.hasNext();
  }

  @Override
  public T next() throws IOException {
    if (!hasNext()) {
      throw new NoSuchElementException("No more entries in " + directory);
    }
    return page.next();
  }

  private void fetch() throws IOException {
    Reply reply = session.call("getListing", directory.getPath(), lastName, located);
    more = reply.flag();
    page = reply.list(this::entry).iterator();
  }

  // A file's own entry has no name. Path(parent, name) would take a name with a colon for a URI.
  private T entry(Reply reply) {
    lastName = reply.text();
    String path = directory.getPath() + "/" + lastName;
    return decoder.apply(reply, new Path(directory.getScheme(), directory.getAuthority(), path));
  }
}
