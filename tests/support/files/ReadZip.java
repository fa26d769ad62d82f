import java.io.BufferedInputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;

/** Read an archive from the standard input as Android's apps do, and print each entry's verified length and name. */
public class ReadZip {
    public static void main(String[] words) throws Exception {
        var output = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        var archive = new ZipInputStream(new BufferedInputStream(System.in, 1 << 20));
        for (ZipEntry entry; (entry = archive.getNextEntry()) != null;) {
            output.println(archive.transferTo(OutputStream.nullOutputStream()) + " " + entry.getName());
        }
    }
}
