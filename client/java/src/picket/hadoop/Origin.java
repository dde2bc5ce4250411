package picket.hadoop;

import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;

/** How a program has asked for a file system. Hadoop does not pass that on, so it is read from the call stack. */
enum Origin {
  /** By newInstance, FileContext or a constructor, or with the cache disabled by the job: it shares nothing. */
  PRIVATE,
  /** By FileSystem.get, which picket-default.xml has sent past Hadoop's cache. */
  SHARED,
  /** By FileSystem.get without that default, so Hadoop is about to cache it. */
  CACHED;

  static final String SETTING = "fs.picket.impl.disable.cache";
  private static final String DEFAULT = "${fs.picket.internal.own.cache}";
  private static final String HADOOP = FileSystem.class.getName();

  /** To be called during {@code initialize}. */
  static Origin of(Configuration configuration) {
    String[] calls = StackWalker.getInstance().walk(frames -> frames
        .dropWhile(frame -> !frame.getClassName().equals(HADOOP))
        .takeWhile(frame -> frame.getClassName().startsWith(HADOOP))
        .map(StackWalker.StackFrame::getMethodName).toArray(String[]::new));
    boolean throughCache = false;
    for (String call : calls) {
      throughCache |= call.equals("getInternal");
      if (call.equals("get")) {
        boolean cached = throughCache || !configuration.getBoolean(SETTING, false);
        return cached ? CACHED : DEFAULT.equals(configuration.getRaw(SETTING)) ? SHARED : PRIVATE;
      }
    }
    return PRIVATE;
  }
}
