import java.io.File;
import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Prints "file|subject|expiry" for each certificate that Java trusts in the given files. */
public class StoreOracle {
    public static void main(String[] files) throws Exception {
        for (String file : files) {
            Arrays.stream(trusted(file))
                .map(each -> file + "|" + each.getSubjectX500Principal().getName() + "|" + each.getNotAfter().getTime() / 1000)
                .sorted().forEach(System.out::println);
        }
    }

    static X509Certificate[] trusted(String file) throws Exception {
        if (file.endsWith(".crt")) {
            return CertificateFactory.getInstance("X.509").generateCertificates(new FileInputStream(file)).toArray(new X509Certificate[0]);
        }
        var factory = TrustManagerFactory.getInstance("PKIX");
        factory.init(KeyStore.getInstance(new File(file), "changeit".toCharArray()));
        return ((X509TrustManager) factory.getTrustManagers()[0]).getAcceptedIssuers();
    }
}
