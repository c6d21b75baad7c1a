// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Buildable;
import io.varve.api.Doc;
import io.varve.api.Secret;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc(
    "Adds a repository, and creates it if the location is empty. If the name is already that of"
        + " this location, settings that are left out stay as they are.")
@Buildable
public record AddRepository(
    @Doc("Its name on this host.") String repository,
    @Doc("An absolute path on the server, or `s3:https://HOST/BUCKET[/PREFIX]`.") @Secret
        String location,
    @Doc("The repository's password; required the first time.") @Secret @Nullable String password,
    @Doc("For S3: the lines `AWS_ACCESS_KEY_ID=…` and `AWS_SECRET_ACCESS_KEY=…`.") @Secret
        @Nullable String credentials,
    @Doc("For S3: certificates in PEM format, to trust instead of the system's; or `none`.") @Secret
        @Nullable String certificates,
    @Doc(
            "For S3: the bucket's region. By default from the host name, `credentials` or the"
                + " server's environment, or `us-east-1`. `none` removes it.")
        @Nullable String region,
    @Doc("For S3: the least time under Object Lock, such as `30d`, or `none`.")
        @Nullable String lock,
    @Doc("The limit for uploads in bytes per second, such as `10M`; `0` for none.")
        @Nullable String rate,
    @Doc("For S3: read the bucket as it was at this time, and never write to it.")
        @Nullable Instant asOf,
    @Doc("Removes an earlier `asOf`.") @Nullable Boolean present,
    @Doc("Create it again if the location has lost it. Needs `password`.") boolean recreate,
    @Doc("For S3: `virtual` puts the bucket into the host name; `path` is the default.")
        @Nullable String addressing,
    @Doc(
            "Whether upkeep runs `restic prune`. Turning it on needs `password`, which is then"
                + " stored.")
        @Nullable Boolean autoPrune,
    @Doc(
            "The period in which upkeep reads all data back, or `none`. By default `30d` for a"
                + " directory, and `none` for a bucket.")
        @Nullable String verify) {
  @Override
  public String toString() {
    return "AddRepository[" + repository + "]";
  }

  /// Starts a request without options.
  public static AddRepositoryBuilder of(String repository, String location) {
    return AddRepositoryBuilder.builder().repository(repository).location(location);
  }
}
