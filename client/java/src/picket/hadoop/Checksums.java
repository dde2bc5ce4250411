package picket.hadoop;

import java.nio.ByteBuffer;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.CompositeCrcFileChecksum;
import org.apache.hadoop.fs.FileChecksum;
import org.apache.hadoop.fs.MD5MD5CRC32CastagnoliFileChecksum;
import org.apache.hadoop.fs.MD5MD5CRC32GzipFileChecksum;
import org.apache.hadoop.fs.Options.ChecksumCombineMode;
import org.apache.hadoop.io.MD5Hash;
import org.apache.hadoop.util.DataChecksum;

/** File checksums, in the classes of HDFS's client, so that DistCp can compare them with those of HDFS. */
final class Checksums {
  private Checksums() {}

  static boolean wantsComposite(Configuration configuration) {
    return configuration.getEnum("dfs.checksum.combine.mode", ChecksumCombineMode.MD5MD5CRC)
        == ChecksumCombineMode.COMPOSITE_CRC;
  }

  static FileChecksum of(Reply reply, boolean composite) {
    int unitBytes = reply.integer();
    long unitsPerBlock = reply.number();
    byte[] sum = reply.bytes();
    boolean empty = unitBytes == 0;
    if (composite) {
      int crc = empty ? 0 : ByteBuffer.wrap(sum).getInt();
      return new CompositeCrcFileChecksum(crc, DataChecksum.Type.CRC32C, unitBytes);
    }
    return empty ? new MD5MD5CRC32GzipFileChecksum(0, 0, new MD5Hash(sum))
        : new MD5MD5CRC32CastagnoliFileChecksum(unitBytes, unitsPerBlock, new MD5Hash(sum));
  }
}
