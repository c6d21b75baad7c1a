// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.hook.MailTarget;
import jakarta.mail.Address;
import jakarta.mail.AuthenticationFailedException;
import jakarta.mail.Message;
import jakarta.mail.MessagingException;
import jakarta.mail.SendFailedException;
import jakarta.mail.Session;
import jakarta.mail.Transport;
import jakarta.mail.internet.InternetAddress;
import jakarta.mail.internet.MimeMessage;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.URI;
import java.net.UnknownHostException;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.time.Instant;
import java.util.Date;
import java.util.List;
import java.util.Objects;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;

/// Sends plain text through an SMTP server. A login is sent only after the server's certificate has
/// been verified.
///
/// @param host the name of this host
record MailSender(MailTarget mail, @Nullable String password, String host) {
  private static final int MAX_SUBJECT = 200;
  private static final int TLS_PORT = 465;
  private static final int SUBMISSION_PORT = 587;
  private static final int RELAY_PORT = 25;

  /// The server has refused some recipients, and has accepted the message for the others.
  static final class PartialDeliveryException extends IOException {
    private static final long serialVersionUID = 1L;

    PartialDeliveryException(String message, Throwable cause) {
      super(message, cause);
    }
  }

  /// The library's timeouts cover neither name resolution nor a server that trickles.
  void send(String subject, String text, Instant now, long seconds)
      throws IOException, InterruptedException, TimeoutException {
    FutureTask<Boolean> delivery =
        new FutureTask<>(() -> {
          deliver(subject, text, now, seconds);
          return true;
        });
    Thread.ofPlatform().daemon().name("mail").start(delivery);
    try {
      delivery.get(seconds, TimeUnit.SECONDS);
    } catch (ExecutionException e) {
      Throwable cause = Objects.requireNonNull(e.getCause());
      if (cause instanceof SendFailedException failed
          && addresses(failed.getValidSentAddresses()).findAny().isPresent()) {
        String refused =
            Stream.concat(
                    addresses(failed.getInvalidAddresses()),
                    addresses(failed.getValidUnsentAddresses()))
                .collect(Collectors.joining(", "));
        throw new PartialDeliveryException(
            "%s refused %s (%s); the other recipients got the mail"
                .formatted(mail.server(), refused, explain(cause)),
            e);
      }
      throw new IOException(mail.server() + ": " + explain(cause), e);
    }
  }

  private static Stream<String> addresses(Address @Nullable [] all) {
    return Stream.ofNullable(all).flatMap(Stream::of).map(Address::toString);
  }

  @SuppressWarnings("JavaUtilDate") // The library takes no other type.
  private void deliver(String subject, String text, Instant now, long seconds)
      throws MessagingException, GeneralSecurityException, IOException {
    Session session = Session.getInstance(properties(seconds));
    MimeMessage message = new MimeMessage(session);
    message.setFrom(address(mail.from()));
    for (String to : mail.to()) {
      message.addRecipient(Message.RecipientType.TO, address(to));
    }
    String line = subject.replaceAll("[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]+", " ").replace("=?", "= ?");
    message.setSubject(
        line.length() > MAX_SUBJECT ? line.substring(0, MAX_SUBJECT) + "..." : line, UTF_8.name());
    message.setSentDate(Date.from(now));
    message.setHeader("Auto-Submitted", "auto-generated");
    message.setText(text.replaceAll("[\\p{Cc}\\p{Cf}&&[^\\n]]", " ") + "\n", UTF_8.name());
    message.saveChanges();
    try (Transport transport = session.getTransport("smtp")) {
      transport.connect(mail.user(), password);
      transport.sendMessage(message, message.getAllRecipients());
    }
  }

  /// Encodes the display name.
  private static InternetAddress address(String text) throws MessagingException, IOException {
    InternetAddress parsed = new InternetAddress(text, true);
    return new InternetAddress(parsed.getAddress(), parsed.getPersonal(), UTF_8.name());
  }

  private Properties properties(long seconds) throws GeneralSecurityException, IOException {
    URI server = URI.create(mail.server());
    boolean tls = server.getScheme().equals("smtps");
    boolean login = mail.user() != null;
    boolean required = !tls && (login || mail.ca() != null);
    Properties all = new Properties();
    BiConsumer<String, Object> set =
        (name, value) -> all.setProperty("mail.smtp." + name, value.toString());
    set.accept("host", server.getHost().replaceAll("[\\[\\]]", ""));
    set.accept(
        "port",
        server.getPort() > 0
            ? server.getPort()
            : tls ? TLS_PORT : login ? SUBMISSION_PORT : RELAY_PORT);
    set.accept("localhost", host);
    set.accept("auth", login);
    set.accept("ssl.enable", tls);
    // Encryption that the server need not offer proves nothing, so any certificate will do.
    set.accept("ssl.checkserveridentity", tls || required);
    if (!tls && !required) {
      set.accept("ssl.trust", "*");
    }
    set.accept("sendpartial", true);
    set.accept("socketFactory.fallback", false);
    set.accept("starttls.enable", !tls);
    set.accept("starttls.required", required);
    // The message has been accepted by then.
    set.accept("quitwait", false);
    List.of("connectiontimeout", "timeout").forEach(name -> set.accept(name, (seconds + 1) * 1000));
    // Without it, the library resolves this host's name for the message's ID.
    all.setProperty("mail.from", "varve@" + host.replaceAll("[^\\w.-]", "-"));
    if (mail.ca() != null) {
      all.put("mail.smtp.ssl.socketFactory", trusting(mail.ca()));
    }
    return all;
  }

  static SSLSocketFactory trusting(String pem) throws GeneralSecurityException, IOException {
    KeyStore anchors = KeyStore.getInstance(KeyStore.getDefaultType());
    anchors.load(null, null);
    for (Certificate each :
        CertificateFactory.getInstance("X.509")
            .generateCertificates(new ByteArrayInputStream(pem.getBytes(UTF_8)))) {
      anchors.setCertificateEntry("ca" + anchors.size(), each);
    }
    if (anchors.size() == 0) {
      throw new GeneralSecurityException("it has no certificate");
    }
    TrustManagerFactory trust =
        TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(anchors);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(null, trust.getTrustManagers(), null);
    return context.getSocketFactory();
  }

  private static String explain(Throwable failure) {
    List<Throwable> chain =
        Stream.iterate(failure, Objects::nonNull, Throwable::getCause).limit(8).toList();
    String last =
        Objects.toString(chain.getLast().getMessage(), chain.getLast().toString())
            .replaceAll("[\\s\\p{Cc}]+", " ")
            .strip();
    String detail = last.substring(0, Math.min(last.length(), 300));
    if (failure instanceof AuthenticationFailedException) {
      return "the login was refused: " + detail;
    }
    if (chain.stream().anyMatch(CertificateException.class::isInstance)) {
      return "its certificate is not trusted (%s); for a private one, give --mail-ca"
          .formatted(detail);
    }
    if (chain.getLast() instanceof UnknownHostException) {
      return "its name is unknown";
    }
    return chain.getLast() instanceof SSLException
        ? "TLS has failed (%s); smtps:// is for port 465, and smtp:// for 587 and 25"
            .formatted(detail)
        : detail;
  }

  @Override
  public String toString() {
    return mail.server();
  }
}
