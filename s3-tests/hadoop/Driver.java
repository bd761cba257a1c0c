import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.File;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.security.PrivilegedExceptionAction;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FsShell;
import org.apache.hadoop.hdds.conf.OzoneConfiguration;
import org.apache.hadoop.ozone.om.protocolPB.OmTransport;
import org.apache.hadoop.ozone.om.protocolPB.OmTransportFactory;
import org.apache.hadoop.ozone.protocol.proto.OzoneManagerProtocolProtos.OMRequest;
import org.apache.hadoop.ozone.shell.OzoneShell;
import org.apache.hadoop.security.Credentials;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.util.GenericOptionsParser;
import org.apache.hadoop.util.ToolRunner;
import org.apache.ozone.shaded.com.google.protobuf.TextFormat;

/**
 * Runs commands of `hdfs dfs` and `ozone sh` in one process, because starting a new one takes
 * seconds. It can also send individual messages to the OM.
 *
 * <p>A request on standard input is the number of strings, followed by the strings: the user, the
 * user's token file (or an empty string), the program, and its arguments. The response on standard
 * output is the exit code, and everything that the command wrote to standard output and to standard
 * error. All numbers have 4 bytes, and strings are length-prefixed.
 */
public final class Driver {
  private Driver() {}

  public static void main(String[] arguments) throws Exception {
    DataInputStream requests = new DataInputStream(System.in);
    DataOutputStream responses = new DataOutputStream(System.out);
    System.setIn(new ByteArrayInputStream(new byte[0]));
    while (true) {
      String[] request;
      try {
        request = new String[requests.readInt()];
      } catch (EOFException ended) {
        return;
      }
      for (int index = 0; index < request.length; index++) {
        request[index] = new String(requests.readNBytes(requests.readInt()), StandardCharsets.UTF_8);
      }
      ByteArrayOutputStream output = new ByteArrayOutputStream();
      ByteArrayOutputStream errors = new ByteArrayOutputStream();
      System.setOut(new PrintStream(output, true, StandardCharsets.UTF_8));
      System.setErr(new PrintStream(errors, true, StandardCharsets.UTF_8));
      int code = run(request);
      System.out.flush();
      System.err.flush();
      // A process's exit code has 8 bits.
      responses.writeInt(code & 0xff);
      for (ByteArrayOutputStream text : new ByteArrayOutputStream[] {output, errors}) {
        responses.writeInt(text.size());
        text.writeTo(responses);
      }
      responses.flush();
    }
  }

  private static int run(String[] request) throws IOException {
    String[] words = new String[request.length - 3];
    System.arraycopy(request, 3, words, 0, words.length);
    UserGroupInformation user = UserGroupInformation.createRemoteUser(request[0]);
    if (!request[1].isEmpty()) {
      user.addCredentials(Credentials.readTokenStorageFile(new File(request[1]), new Configuration()));
    }
    PrivilegedExceptionAction<Integer> command =
        switch (request[2]) {
          case "fs" -> () -> ToolRunner.run(new Configuration(), new FsShell(), words);
          case "sh" -> () -> Ozone.run(words);
          case "old-sh" -> () -> Shell.run(words);
          case "message" -> () -> Messages.send(words);
          default -> throw new IllegalArgumentException(request[2]);
        };
    try {
      return user.doAs(command);
    } catch (Throwable error) {
      error.printStackTrace();
      return 1;
    } finally {
      // Close the cached file systems, so that the next command reconnects and looks up the bucket,
      // as a new process would.
      FileSystem.closeAll();
    }
  }

  // Each release has only some of these programs on its class path, so their classes must be loaded
  // lazily.

  private static final class Ozone {
    static int run(String[] words) {
      return new OzoneShell().execute(words);
    }
  }

  private static final class Messages {
    /** Sends a request in protobuf's text format, and prints the response. */
    static int send(String[] words) throws Exception {
      GenericOptionsParser parser = new GenericOptionsParser(new Configuration(), words);
      OzoneConfiguration settings = OzoneConfiguration.of(parser.getConfiguration());
      OMRequest.Builder request = OMRequest.newBuilder().setClientId("test").setVersion(3);
      TextFormat.merge(parser.getRemainingArgs()[0], request);
      UserGroupInformation user = UserGroupInformation.getCurrentUser();
      OmTransport om = OmTransportFactory.create(settings, user, settings.get("ozone.om.service.ids"));
      System.out.print(om.submitRequest(request.build()));
      om.close();
      return 0;
    }
  }
}
