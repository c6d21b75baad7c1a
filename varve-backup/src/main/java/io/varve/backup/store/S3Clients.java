// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.image.threads.Throttle;
import java.io.ByteArrayInputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.AwsSessionCredentials;
import software.amazon.awssdk.auth.credentials.StaticCredentialsProvider;
import software.amazon.awssdk.awscore.defaultsmode.DefaultsMode;
import software.amazon.awssdk.awscore.retry.AwsRetryStrategy;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.http.ContentStreamProvider;
import software.amazon.awssdk.http.ExecutableHttpRequest;
import software.amazon.awssdk.http.HttpExecuteRequest;
import software.amazon.awssdk.http.SdkHttpClient;
import software.amazon.awssdk.http.apache5.Apache5HttpClient;
import software.amazon.awssdk.http.apache5.ProxyConfiguration;
import software.amazon.awssdk.profiles.ProfileFile;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.LegacyMd5Plugin;
import software.amazon.awssdk.services.s3.S3Client;

/// Configures the AWS SDK so that it uses only the given endpoint, proxy and credentials: no
/// profile, region lookup or instance metadata service.
final class S3Clients {
  private static final int ATTEMPTS = 5;
  private static final int THROTTLE_STEP = 64 << 10;

  private S3Clients() {}

  static S3Client create(S3Settings settings, @Nullable HttpProxy proxy, Throttle throttle) {
    S3Credentials key = settings.credentials();
    String token = key.token();
    ProfileFile noProfiles = ProfileFile.aggregator().build();
    return S3Client.builder()
        .endpointOverride(settings.location().endpoint())
        .region(Region.of(settings.region()))
        .credentialsProvider(
            StaticCredentialsProvider.create(
                token == null
                    ? AwsBasicCredentials.create(key.keyId(), key.secret())
                    : AwsSessionCredentials.create(key.keyId(), key.secret(), token)))
        .defaultsMode(DefaultsMode.STANDARD)
        .dualstackEnabled(false)
        .fipsEnabled(false)
        .crossRegionAccessEnabled(false)
        .disableS3ExpressSessionAuth(true)
        // Many providers reject the SDK's default checksums and its chunked encoding.
        .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
        .responseChecksumValidation(ResponseChecksumValidation.WHEN_REQUIRED)
        // Older servers accept only Content-MD5 where S3 requires a checksum.
        .addPlugin(LegacyMd5Plugin.create())
        .serviceConfiguration(s3 ->
            s3.pathStyleAccessEnabled(!settings.virtualHosted())
                .chunkedEncodingEnabled(false)
                .profileFile(noProfiles))
        .overrideConfiguration(client ->
            client
                .defaultProfileFile(noProfiles)
                .retryStrategy(
                    AwsRetryStrategy.standardRetryStrategy().toBuilder()
                        .maxAttempts(ATTEMPTS)
                        .build()))
        .httpClient(new Throttled(http(settings.certificates(), proxy), throttle))
        .build();
  }

  /// The JDK's client loses the answer if the server refuses an upload early, as for a full bucket.
  private static SdkHttpClient http(@Nullable String certificates, @Nullable HttpProxy proxy) {
    ProxyConfiguration.Builder route =
        ProxyConfiguration.builder()
            .useSystemPropertyValues(false)
            .useEnvironmentVariableValues(false);
    if (proxy != null) {
      route.endpoint(proxy.endpoint()).username(proxy.user()).password(proxy.password());
    }
    Apache5HttpClient.Builder builder =
        Apache5HttpClient.builder()
            .connectionTimeout(Duration.ofSeconds(15))
            .socketTimeout(Duration.ofSeconds(120))
            .proxyConfiguration(route.build());
    if (certificates != null) {
      TrustManager[] managers = trust(certificates);
      builder.tlsTrustManagersProvider(() -> managers);
    }
    return builder.build();
  }

  private static TrustManager[] trust(String pem) {
    try {
      KeyStore anchors = KeyStore.getInstance(KeyStore.getDefaultType());
      anchors.load(null, null);
      for (Certificate certificate :
          CertificateFactory.getInstance("X.509")
              .generateCertificates(new ByteArrayInputStream(pem.getBytes(UTF_8)))) {
        anchors.setCertificateEntry("ca" + anchors.size(), certificate);
      }
      if (anchors.size() == 0) {
        throw new GeneralSecurityException("it is empty");
      }
      TrustManagerFactory factory =
          TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
      factory.init(anchors);
      return factory.getTrustManagers();
    } catch (GeneralSecurityException | IOException e) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "the certificate file is not valid: " + e.getMessage(),
          "Name a file with certificates in PEM format.");
    }
  }

  /// Throttles what is sent, and not what the SDK reads to sign it.
  private record Throttled(SdkHttpClient http, Throttle throttle) implements SdkHttpClient {
    @Override
    public ExecutableHttpRequest prepareRequest(HttpExecuteRequest request) {
      ContentStreamProvider body = request.contentStreamProvider().orElse(null);
      return http.prepareRequest(
          body == null || !request.httpRequest().encodedPath().contains("/data/")
              ? request
              : HttpExecuteRequest.builder()
                  .request(request.httpRequest())
                  .contentStreamProvider(() -> throttled(body.newStream()))
                  .build());
    }

    private InputStream throttled(InputStream body) {
      return new FilterInputStream(body) {
        @Override
        public int read(byte[] buffer, int offset, int length) throws IOException {
          int read = in.read(buffer, offset, Math.min(length, THROTTLE_STEP));
          throttle.take(Math.max(0, read));
          return read;
        }
      };
    }

    @Override
    public void close() {
      http.close();
    }
  }
}
