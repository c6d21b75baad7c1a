// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;

class S3SettingsTest {
  @Test
  void locationsHaveResticsSyntax() {
    S3Location location = S3Location.parse("s3:s3.eu-central-1.example/bucket/a/b/");
    assertThat(location).hasToString("s3:https://s3.eu-central-1.example/bucket/a/b");
    assertThat(location.prefix()).isEqualTo("a/b/");
    assertThat(location.defaultRegion()).isEqualTo("eu-central-1");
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
}
