# For each host that runs the service "web". Its name is web.service.hearsay.internal.
services:
  web: 8080
agent:
  checks:
    - {name: web, http: "http://127.0.0.1:8080/health", services: [web]}
  handlers:
    # "hearsay call flush" becomes a POST request to the service.
    - flush=http://127.0.0.1:8080/flush
