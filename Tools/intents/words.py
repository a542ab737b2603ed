"""The vocabulary that the shapes share."""


def words(text: str) -> tuple[str, ...]:
    return tuple(text.split())


SUBJECTS = words("""
    accounts addresses alerts attachments audits backups badges bookings branches bundles calendars campaigns carriers
    catalogs channels comments contacts contracts credits customers dashboards deliveries devices discounts domains
    drafts exports feeds folders forecasts groups imports incidents labels ledgers licenses locales meetings messages
    metrics notices offers partners payments payouts permits plans policies profiles projects ratings receipts regions
    reminders renewals rosters routes schedules shipments snapshots suppliers surveys templates transfers uploads
    vendors vouchers warehouses webhooks widgets
""")
TOPICS = words("""
    Access Architecture Caching Capacity Compliance Costs Debugging Deployment Escalation Failover Installation Limits
    Logging Maintenance Monitoring Networking Onboarding Ownership Permissions Privacy Recovery Releases Retention
    Scaling Security Storage Support Testing Troubleshooting Upgrades
""")
COMPONENTS = words("""
    admin api auth billing bridge broker cache console crawler gateway indexer mailer mobile notifier portal proxy
    relay reporter scheduler search storefront sync tracker website
""")
ACTIONS = words("check rebuild validate publish compress")
PEOPLE = words("maria tomas priya chen olu")
PERIODS = words("daily hourly weekly monthly")
STAGES = words("staging production preview sandbox")
NUMBERS = (30, *range(2, 30), *range(31, 90))
