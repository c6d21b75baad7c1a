// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import io.varve.api.Doc;

@Doc("Names one job.")
public record JobRequest(
    @Doc("Its id, or a unique prefix of at least four characters.") String job) {}
