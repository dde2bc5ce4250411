import java.io.BufferedReader;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileAlreadyExistsException;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FileUtil;
import org.apache.hadoop.fs.Options;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.AclEntry;

/** Carries steps out through picket://. direct.py defines the lines that it reads and writes. */
public class Steps {
  private static final Map<String, FileSystem> BY_TIMEOUT = new HashMap<>();

  private static FileSystem connect(String timeoutMs) throws IOException {
    if (!BY_TIMEOUT.containsKey(timeoutMs)) {
      Configuration conf = new Configuration();
      conf.set("fs.picket.master.torture", System.getenv("PICKET_MASTER"));
      conf.set("fs.picket.timeout", timeoutMs + "ms");
      BY_TIMEOUT.put(timeoutMs, FileSystem.newInstance(URI.create("picket://torture/"), conf));
    }
    return BY_TIMEOUT.get(timeoutMs);
  }

  private static String run(FileSystem fs, String action, Path path, String argument, long stallMs)
      throws IOException, InterruptedException {
    switch (action) {
      case "read":
        try (var in = fs.open(path)) {
          return new String(in.readAllBytes(), StandardCharsets.US_ASCII);
        }
      case "get_acl":
        return fs.getAclStatus(path).getEntries().toString();
      case "set_acl":
        fs.setAcl(path, AclEntry.parseAclSpec(argument, true));
        return "";
      case "create":
        try (var out = fs.create(path, true)) {
          out.write(argument.getBytes(StandardCharsets.US_ASCII));
          Thread.sleep(stallMs);
        }
        return "";
      case "rename":
      case "rename_directory":
        FileUtil.rename(fs, path, new Path(argument),
            action.equals("rename") ? Options.Rename.OVERWRITE : Options.Rename.NONE);
        return "";
      default:
        if (!fs.delete(path, action.equals("delete_directory"))) throw new FileNotFoundException();
        return "";
    }
  }

  public static void main(String[] args) throws IOException, InterruptedException {
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.US_ASCII));
    for (String line; (line = in.readLine()) != null;) {
      String[] words = line.split(" ");
      try {
        FileSystem fs = connect(words[4]);
        System.out.println("ok " + run(fs, words[0], new Path(words[1]), words[2], Long.parseLong(words[3])));
      } catch (FileNotFoundException e) {
        System.out.println("missing");
      } catch (FileAlreadyExistsException e) {
        System.out.println("exists");
      } catch (IOException e) {
        System.out.println("unknown " + e.toString().replace('\n', ' '));
      }
    }
    Runtime.getRuntime().halt(0);  // the shutdown hooks would wait for a cluster that may be gone
  }
}
