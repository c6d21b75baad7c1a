// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class S3SettingsTest {
  @Test
  void locationsHaveResticsSyntax() {
    S3Location location = S3Location.parse("s3:s3.eu-central-1.example/bucket/a/b/");
    assertThat(location).hasToString("s3:https://s3.eu-central-1.example/bucket/a/b");
    assertThat(location.prefix()).isEqualTo("a/b/");
    assertThat(location.region("other")).isEqualTo("eu-central-1");
    for (String text :
        List.of("s3:bucket", "s3:https://key:hunter2@host/bucket", "s3:host/bucket/../x")) {
      assertThatThrownBy(() -> S3Location.parse(text))
          .hasMessageContaining("not a valid S3 address")
          .hasMessageNotContaining("hunter2");
    }
  }

  @Test
  void credentialsComeFromAShellFileOrAProfile() {
    S3Credentials expected = new S3Credentials("id", "a/b=", null);
    String profile =
        "\uFEFF[default]\r\naws_access_key_id = id\r\naws_secret_access_key = a/b=\r\n";
    assertThat(S3Credentials.parse(profile)).isEqualTo(expected);
    assertThat(S3Credentials.parse("export AWS_ACCESS_KEY_ID='id'\nAWS_SECRET_ACCESS_KEY=\"a/b=\""))
        .isEqualTo(expected);
    assertThat(expected.toString()).doesNotContain("a/b=");
    assertThatThrownBy(() -> S3Credentials.parse(profile + profile))
        .hasMessageContaining("more than one");
    assertThatThrownBy(() -> S3Credentials.parse("id:a/b=")).hasMessageNotContaining("a/b=");
  }

  @Test
  void aBucketInTheHostNameIsRecognizedOnlyIfItIsUnambiguous() {
    assertThat(S3Location.parse("s3:vms.s3.example/")).hasToString("s3:https://s3.example/vms");
    assertThat(S3Location.parse("s3:https://vms.s3.eu-west-1.amazonaws.com/a"))
        .hasToString("s3:https://s3.eu-west-1.amazonaws.com/vms/a");
    assertThat(S3Location.parse("s3:gateway.s3.example/vms").bucket()).isEqualTo("vms");
    assertThat(S3Credentials.region("[default]\nregion = fr-par\n")).isEqualTo("fr-par");
  }

  private static HttpProxy proxy(String host, String address, String exceptions) {
    return HttpProxy.of(
        new S3Settings(
            S3Location.parse("s3:" + host + "/vms"),
            "r",
            new S3Credentials("a", "b", null),
            null,
            false),
        Map.of("https_proxy", address, "NO_PROXY", exceptions));
  }

  @Test
  void theProxyFollowsTheUsualVariables() {
    assertThat(
            proxy("s3.example", "ann:hunter2@proxy:3128", "3.example,s3.example:80,192.0.2.0/24,"))
        .hasToString("the proxy proxy:3128 of HTTPS_PROXY");
    for (String exceptions :
        List.of("*", "a, example", ".example", "*.example", "S3.example:443")) {
      assertThat(proxy("s3.example", "proxy", exceptions)).as(exceptions).isNull();
    }
    assertThat(proxy("192.0.2.127", "proxy", "192.0.2.0/25")).isNull();
    assertThat(proxy("192.0.2.128", "proxy", "192.0.2.0/25")).isNotNull();
    assertThat(proxy("127.0.0.1", "proxy", "")).isNull();
    assertThat(proxy("http://s3.example", "proxy", "")).isNull();
    for (String address : List.of("socks5://ann:hunter2@proxy", "ann:hunter2 @proxy")) {
      assertThatThrownBy(() -> proxy("s3.example", address, ""))
          .hasMessageContaining("HTTPS_PROXY")
          .hasMessageNotContaining("hunter2");
    }
  }
}
