// The console's pages, taken into the binary as they are. A test holds this list against the folder.
#include "pages.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char acls_js[] = {
#embed "../../Console/Pages/acls.js"
};
static const unsigned char activity_js[] = {
#embed "../../Console/Pages/activity.js"
};
static const unsigned char address_js[] = {
#embed "../../Console/Pages/address.js"
};
static const unsigned char app_js[] = {
#embed "../../Console/Pages/app.js"
};
static const unsigned char brokers_js[] = {
#embed "../../Console/Pages/brokers.js"
};
static const unsigned char changes_js[] = {
#embed "../../Console/Pages/changes.js"
};
static const unsigned char clients_js[] = {
#embed "../../Console/Pages/clients.js"
};
static const unsigned char configs_js[] = {
#embed "../../Console/Pages/configs.js"
};
static const unsigned char dom_js[] = {
#embed "../../Console/Pages/dom.js"
};
static const unsigned char events_js[] = {
#embed "../../Console/Pages/events.js"
};
static const unsigned char fields_js[] = {
#embed "../../Console/Pages/fields.js"
};
static const unsigned char group_changes_js[] = {
#embed "../../Console/Pages/group-changes.js"
};
static const unsigned char group_js[] = {
#embed "../../Console/Pages/group.js"
};
static const unsigned char groups_js[] = {
#embed "../../Console/Pages/groups.js"
};
static const unsigned char icon_svg[] = {
#embed "../../Console/Pages/icon.svg"
};
static const unsigned char index_html[] = {
#embed "../../Console/Pages/index.html"
};
static const unsigned char lag_js[] = {
#embed "../../Console/Pages/lag.js"
};
static const unsigned char leaders_js[] = {
#embed "../../Console/Pages/leaders.js"
};
static const unsigned char live_js[] = {
#embed "../../Console/Pages/live.js"
};
static const unsigned char login_js[] = {
#embed "../../Console/Pages/login.js"
};
static const unsigned char map_js[] = {
#embed "../../Console/Pages/map.js"
};
static const unsigned char messages_js[] = {
#embed "../../Console/Pages/messages.js"
};
static const unsigned char mirrors_js[] = {
#embed "../../Console/Pages/mirrors.js"
};
static const unsigned char moves_js[] = {
#embed "../../Console/Pages/moves.js"
};
static const unsigned char overview_js[] = {
#embed "../../Console/Pages/overview.js"
};
static const unsigned char partition_js[] = {
#embed "../../Console/Pages/partition.js"
};
static const unsigned char partitions_js[] = {
#embed "../../Console/Pages/partitions.js"
};
static const unsigned char parts_js[] = {
#embed "../../Console/Pages/parts.js"
};
static const unsigned char payload_js[] = {
#embed "../../Console/Pages/payload.js"
};
static const unsigned char plot_js[] = {
#embed "../../Console/Pages/plot.js"
};
static const unsigned char quotas_js[] = {
#embed "../../Console/Pages/quotas.js"
};
static const unsigned char record_changes_js[] = {
#embed "../../Console/Pages/record-changes.js"
};
static const unsigned char record_export_js[] = {
#embed "../../Console/Pages/record-export.js"
};
static const unsigned char replicas_js[] = {
#embed "../../Console/Pages/replicas.js"
};
static const unsigned char schemas_js[] = {
#embed "../../Console/Pages/schemas.js"
};
static const unsigned char search_form_js[] = {
#embed "../../Console/Pages/search-form.js"
};
static const unsigned char search_run_js[] = {
#embed "../../Console/Pages/search-run.js"
};
static const unsigned char search_js[] = {
#embed "../../Console/Pages/search.js"
};
static const unsigned char stories_js[] = {
#embed "../../Console/Pages/stories.js"
};
static const unsigned char style_css[] = {
#embed "../../Console/Pages/style.css"
};
static const unsigned char subscriptions_js[] = {
#embed "../../Console/Pages/subscriptions.js"
};
static const unsigned char table_js[] = {
#embed "../../Console/Pages/table.js"
};
static const unsigned char text_js[] = {
#embed "../../Console/Pages/text.js"
};
static const unsigned char topic_changes_js[] = {
#embed "../../Console/Pages/topic-changes.js"
};
static const unsigned char topic_js[] = {
#embed "../../Console/Pages/topic.js"
};
static const unsigned char topics_js[] = {
#embed "../../Console/Pages/topics.js"
};
static const unsigned char users_js[] = {
#embed "../../Console/Pages/users.js"
};
static const unsigned char visible_js[] = {
#embed "../../Console/Pages/visible.js"
};
static const unsigned char wide_topic_js[] = {
#embed "../../Console/Pages/wide-topic.js"
};

#define PAGE(name, bytes) {name, bytes, sizeof bytes}
static const ApusPage pages[] = {
  PAGE("acls.js", acls_js), PAGE("activity.js", activity_js), PAGE("address.js", address_js), PAGE("app.js", app_js),
  PAGE("brokers.js", brokers_js), PAGE("changes.js", changes_js), PAGE("clients.js", clients_js), PAGE("configs.js", configs_js),
  PAGE("dom.js", dom_js), PAGE("events.js", events_js), PAGE("fields.js", fields_js), PAGE("group-changes.js", group_changes_js),
  PAGE("group.js", group_js), PAGE("groups.js", groups_js), PAGE("icon.svg", icon_svg), PAGE("index.html", index_html),
  PAGE("lag.js", lag_js), PAGE("leaders.js", leaders_js), PAGE("live.js", live_js), PAGE("login.js", login_js), PAGE("map.js", map_js),
  PAGE("messages.js", messages_js), PAGE("mirrors.js", mirrors_js), PAGE("moves.js", moves_js), PAGE("overview.js", overview_js),
  PAGE("partition.js", partition_js), PAGE("partitions.js", partitions_js), PAGE("parts.js", parts_js), PAGE("payload.js", payload_js),
  PAGE("plot.js", plot_js), PAGE("quotas.js", quotas_js), PAGE("replicas.js", replicas_js), PAGE("schemas.js", schemas_js),
  PAGE("search-form.js", search_form_js), PAGE("search-run.js", search_run_js), PAGE("search.js", search_js),
  PAGE("stories.js", stories_js), PAGE("style.css", style_css), PAGE("subscriptions.js", subscriptions_js), PAGE("table.js", table_js),
  PAGE("text.js", text_js), PAGE("topic-changes.js", topic_changes_js), PAGE("topic.js", topic_js), PAGE("topics.js", topics_js),
  PAGE("users.js", users_js), PAGE("visible.js", visible_js), PAGE("wide-topic.js", wide_topic_js),
  PAGE("record-changes.js", record_changes_js), PAGE("record-export.js", record_export_js),
};

int apus_page_count(void) { return sizeof pages / sizeof pages[0]; }
ApusPage apus_page(int index) { return pages[index]; }
