package picket.hadoop;

import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.hadoop.HadoopIllegalArgumentException;
import org.apache.hadoop.conf.Configuration;

/** The settings {@code fs.picket.NAME} for one URI, for which {@code fs.picket.NAME.AUTHORITY} takes precedence. */
final class Settings {
  private static final long DEFAULT_TIMEOUT_MS = 90_000;

  /** Looked up once, and only if it is needed. */
  private static final class OwnAddress {
    static final String VALUE = find();

    private static String find() {
      try {
        return InetAddress.getLocalHost().getHostAddress();
      } catch (UnknownHostException e) {
        return "localhost";
      }
    }
  }

  private final Configuration configuration;
  private final String authority;

  Settings(URI uri, Configuration configuration) {
    this.configuration = configuration;
    this.authority = uri.getAuthority() == null ? "" : uri.getAuthority();
  }

  /** What Native.connect takes before the sequencers. */
  Object forSession(String user) {
    String host = configuration.getTrimmed(key("local.host"));
    return new Object[] {master(), user, configuration.getTrimmed(key("credentials"), ""), timeoutMs(),
        host != null ? host : OwnAddress.VALUE, flag("trash", true), flag("inherit.locks", true)};
  }

  boolean syncOnClose() {
    return flag("sync.on.close", true);
  }

  boolean hsyncUpdatesLength() {
    return flag("hsync.updates.length", false);
  }

  private String key(String name) {
    String own = "fs.picket." + name + "." + authority;
    return configuration.get(own) != null ? own : "fs.picket." + name;
  }

  // A general setting must not send a URI that names its master to another cluster.
  private String master() {
    return configuration.getTrimmed(authority.isEmpty() ? "fs.picket.master" : "fs.picket.master." + authority,
        authority);
  }

  // Configuration.getBoolean would take a misspelt value for the default.
  private boolean flag(String name, boolean otherwise) {
    String value = configuration.getTrimmed(key(name), String.valueOf(otherwise));
    if (!value.equalsIgnoreCase("true") && !value.equalsIgnoreCase("false")) {
      throw invalid(key(name), "write true or false");
    }
    return Boolean.parseBoolean(value);
  }

  private long timeoutMs() {
    String remedy = "write a time from 1s to 24h";
    long timeout;
    try {
      timeout = configuration.getTimeDuration(key("timeout"), DEFAULT_TIMEOUT_MS, TimeUnit.MILLISECONDS);
    } catch (NumberFormatException e) {
      throw invalid(key("timeout"), remedy);
    }
    if (timeout < TimeUnit.SECONDS.toMillis(1) || timeout > TimeUnit.DAYS.toMillis(1)) {
      throw invalid(key("timeout"), remedy);
    }
    return timeout;
  }

  /** Unlike other settings, the general one and that of the authority add up, so that neither lifts a fence. */
  List<String> sequencers() {
    List<String> all = new ArrayList<>();
    for (String key : List.of("fs.picket.sequencer", "fs.picket.sequencer." + authority)) {
      String value = configuration.getTrimmed(key);
      if (value == null) {
        continue;
      }
      // An unset shell variable must not leave a job unfenced.
      if (value.isEmpty()) {
        throw invalid(key, "give it $PICKET_SEQUENCER inside `picket lock`, or remove it");
      }
      all.addAll(List.of(value.split("\\s+")));
    }
    return all;
  }

  private HadoopIllegalArgumentException invalid(String key, String remedy) {
    return new HadoopIllegalArgumentException(key + " is '" + configuration.get(key) + "'; " + remedy);
  }
}
