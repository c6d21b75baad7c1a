// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import io.varve.api.Doc;

@Doc("Waits for one job.")
public record AwaitJob(
    @Doc("Its id, or a unique prefix of at least four characters.") String job,
    @Doc("Maximum time to wait, such as `30s` or `10min`.") String timeout) {}
