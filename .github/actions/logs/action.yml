name: Keep the logs
description: Attaches bin/logs to the run.
inputs:
  name:
    description: The job or the part. It must be unique in the run.
    required: true
runs:
  using: composite
  steps:
    - uses: actions/upload-artifact@v4
      with:
        name: logs-${{ inputs.name }}-${{ github.run_attempt }}
        path: bin/logs
        retention-days: 14
