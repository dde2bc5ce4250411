package picket.hadoop;

import java.io.IOException;
import org.apache.hadoop.fs.CommonPathCapabilities;
import org.apache.hadoop.fs.LeaseRecoverable;
import org.apache.hadoop.fs.Path;

/** {@code picket://} where Hadoop has LeaseRecoverable. No other class may refer to it: Hadoop 3.3.4 cannot load it. */
public final class PicketFileSystem extends BasicPicketFileSystem implements LeaseRecoverable {
  public PicketFileSystem() {}

  @Override
  public boolean hasPathCapability(Path path, String capability) throws IOException {
    return super.hasPathCapability(path, capability)
        || capability.equalsIgnoreCase(CommonPathCapabilities.LEASE_RECOVERABLE);
  }
}
